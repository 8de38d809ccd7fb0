{{/* The fields common to all pod specs. It takes the same context as kissvdb.container. */}}
{{- define "kissvdb.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false # the injected variables could be mistaken for settings
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
volumes:
  {{- range $volume, $secret := include "kissvdb.secretVolumes" . | fromYaml }}
  - name: {{ $volume }}
    secret: {secretName: {{ quote $secret }}, defaultMode: 288} # 0440
  {{- end }}
  {{- with .Values.backup.claim }}
  - name: backup
    persistentVolumeClaim: {claimName: {{ quote . }}}
  {{- end }}
  {{- if eq .component "job" }}
  - name: scratch
    emptyDir: {}
  {{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The Secrets that a pod mounts, by the name of their volume. */}}
{{- define "kissvdb.secretVolumes" -}}
{{- if ne .component "job" }}
peer-tls: {{ include "kissvdb.peerTLSSecret" . | quote }}
{{- end }}
{{- with .Values.secrets.apiTLS }}
api-tls: {{ quote . }}
{{- end }}
{{- with .Values.secrets.backupKey }}
backup-key: {{ quote . }}
{{- end }}
{{- end }}

{{/*
Spreads the pods that match the labels in .selector over the topology keys in .spread.

ScheduleAnyway is rendered as anti-affinity, whose terms count independently. A spread constraint would
have no effect on every machine that lacks any one of the preferred keys, such as the zone.
*/}}
{{- define "kissvdb.spread" -}}
{{- $selector := dict "matchLabels" .selector -}}
{{- $preferred := list -}}
{{- $required := list -}}
{{- range $key, $otherwise := .spread -}}
  {{- $term := dict "topologyKey" $key "labelSelector" $selector -}}
  {{- if eq $otherwise "ScheduleAnyway" -}}
    {{- $preferred = append $preferred (dict "weight" 100 "podAffinityTerm" $term) -}}
  {{- else -}}
    {{- $required = append $required (merge $term (dict "maxSkew" 1 "whenUnsatisfiable" $otherwise)) -}}
  {{- end -}}
{{- end -}}
{{- with $preferred }}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution: {{- toYaml . | nindent 6 }}
{{- end }}
{{- with $required }}
topologySpreadConstraints: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
