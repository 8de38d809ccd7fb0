{{/* The name of the release's objects. A StatefulSet's name, including "-read", is limited to 52 characters. */}}
{{- define "kissvdb.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-kissvdb") (contains "kissvdb" .Release.Name) -}}
{{- if gt (len $name) 47 }}{{ fail (printf "the name %s has more than 47 characters: shorten that of the release" $name) }}{{ end -}}
{{- $name -}}
{{- end }}

{{/* The domain in which the headless Service publishes the pods. */}}
{{- define "kissvdb.domain" -}}
{{ include "kissvdb.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kissvdb.selector" -}}
app.kubernetes.io/name: kissvdb
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "kissvdb.labels" -}}
{{ include "kissvdb.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The StatefulSets, as a map from their component to their name. */}}
{{- define "kissvdb.sets" -}}
voter: {{ include "kissvdb.name" . }}
{{- if .Values.readReplicas }}
read-replica: {{ include "kissvdb.name" . }}-read
{{- end }}
{{- end }}

{{- define "kissvdb.apiKeySecret" -}}
{{ .Values.secrets.apiKey | default (print (include "kissvdb.name" .) "-api-key") }}
{{- end }}

{{- define "kissvdb.peerTLSSecret" -}}
{{ .Values.secrets.peerTLS | default (print (include "kissvdb.name" .) "-peer-tls") }}
{{- end }}

{{- define "kissvdb.scheme" -}}
{{ if .Values.secrets.apiTLS }}https{{ else }}http{{ end }}
{{- end }}

{{/* A value as a quoted string. quote alone would print large numbers with an exponent. */}}
{{- define "kissvdb.string" -}}
{{ ternary . (toJson .) (kindIs "string" .) | quote }}
{{- end }}

{{/*
Fails if .value contains a number that may have lost digits. .path is the name of .value. Helm reads an unquoted
number as a float64 before any template sees it, so the chart can only refuse it.
*/}}
{{- define "kissvdb.checkNumbers" -}}
{{- $path := .path -}}
{{- if or (kindIs "map" .value) (kindIs "slice" .value) -}}
  {{- range $key, $value := .value -}}
    {{- include "kissvdb.checkNumbers" (dict "path" (printf "%s.%v" $path $key) "value" $value) -}}
  {{- end -}}
{{- else if kindIs "float64" .value -}}
  {{- /* Integers are exact below 2^53. A large number with a fraction is an id, such as 1234567890.1234567890. */ -}}
  {{- $limit := ternary 9007199254740992.0 1000000.0 (eq .value (floor .value)) -}}
  {{- if ge (maxf .value (mulf .value -1)) $limit -}}
    {{- fail (printf "%s is a number that Helm rounds: put it in quotes, or use --set-string" (trimPrefix "." $path)) -}}
  {{- end -}}
{{- end -}}
{{- end }}
