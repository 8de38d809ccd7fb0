{{- /* Refuses rounded numbers, and combinations of values that would lose the quorum or data. It renders nothing. */ -}}
{{- include "kissvdb.checkNumbers" (dict "path" "" "value" (omit .Values "global")) -}}
{{- $replicas := int .Values.replicaCount -}}
{{- $founders := int .Values.founders -}}
{{- if and $replicas (lt $replicas $founders) -}}
  {{- fail (printf "replicaCount is %d, but the %d founders must all run. For a single node, install with founders=1" $replicas $founders) -}}
{{- end -}}
{{- if and (eq $founders 1) (gt $replicas 1) -}}
  {{- fail "founders is 1, which is for a single node: set founders=3" -}}
{{- end -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kissvdb.name" .) -}}
  {{- $before := dig "metadata" "annotations" "kissvdb/founders" "0" . | int -}}
  {{- if lt $founders $before }}{{ fail (printf "founders cannot be lowered from %d to %d" $before $founders) }}{{ end -}}
{{- end -}}
{{- if and (not .Values.backup.claim) (or (hasPrefix "/" .Values.backup.to) (hasPrefix "/" .Values.restore.from)) -}}
  {{- fail "a backup below /backup needs backup.claim" -}}
{{- end -}}
{{- if and (not .Values.restore.from) (or .Values.restore.to .Values.restore.cluster) -}}
  {{- fail "restore.to and restore.cluster need restore.from" -}}
{{- end -}}
{{- if and (.Values.job).args .Release.IsUpgrade -}}
  {{- fail "job.args would run again at later upgrades: remove it, and create the Job with helm template" -}}
{{- end -}}
