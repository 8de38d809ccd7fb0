{{/*
The fields common to all containers. The context has an extra key, "component": voter, read-replica or job.
Nothing here depends on the number of pods, so that scaling restarts no pod.
*/}}
{{- define "kissvdb.container" -}}
{{- $node := ne .component "job" -}}
{{- $env := dict "DATA_DIR" "" -}}{{- /* A Job has no data directory, so override the image's default. */ -}}
{{- if $node }}{{ $env = include "kissvdb.nodeSettings" . | fromYaml }}{{ end -}}
{{- with .Values.backup.to }}{{ $_ := set $env "BACKUP_TO" . }}{{ end -}}
{{- if .Values.secrets.backupKey }}{{ $_ := set $env "BACKUP_KEY_FILE" "/secrets/backup-key/backup-key" }}{{ end -}}
{{- if .Values.secrets.apiTLS -}}
  {{- $_ := merge $env (dict "TLS_CERT" "/secrets/api-tls/tls.crt" "TLS_KEY" "/secrets/api-tls/tls.key") -}}
{{- end -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
env:
  {{- if $node }}
  - name: NODE_ID
    valueFrom:
      fieldRef: {fieldPath: metadata.name}
  {{- end }}
  - name: RUSTKISS_API_KEY
    valueFrom:
      secretKeyRef: {name: {{ include "kissvdb.apiKeySecret" . | quote }}, key: api-key}
  {{- range $variable, $value := mergeOverwrite $env .Values.env }}
  - name: {{ $variable | quote }}
    value: {{ include "kissvdb.string" $value }}
  {{- end }}
{{- with .Values.envSecrets }}
envFrom:
  {{- range . }}
  - secretRef: {name: {{ quote . }}}
  {{- end }}
{{- end }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
volumeMounts:
  {{- if $node }}
  - {name: data, mountPath: /data}
  {{- else }}
  - {name: scratch, mountPath: /tmp}
  {{- end }}
  {{- if .Values.backup.claim }}
  - {name: backup, mountPath: /backup}
  {{- end }}
  {{- range $volume, $_ := include "kissvdb.secretVolumes" . | fromYaml }}
  - {name: {{ $volume }}, mountPath: /secrets/{{ $volume }}, readOnly: true}
  {{- end }}
{{- end }}

{{/* The settings that make a container a member of the cluster. */}}
{{- define "kissvdb.nodeSettings" -}}
{{- $name := include "kissvdb.name" . -}}
{{- $domain := include "kissvdb.domain" . -}}
{{- $peers := list -}}
{{- range until (int .Values.founders) -}}
  {{- $peers = append $peers (printf "%s-%d=%s-%d.%s:9918" $name . $name . $domain) -}}
{{- end -}}
DATA_DIR: /data/kissvdb
BIND_ADDR: 0.0.0.0
ADVERTISE_URL: {{ include "kissvdb.scheme" . }}://$(NODE_ID).{{ $domain }}:9917
DRAIN_SECS: {{ int .Values.drainSeconds }}
CLUSTER_ADDR: $(NODE_ID).{{ $domain }}:9918
CLUSTER_BIND: 0.0.0.0:9918
CLUSTER_PEERS: {{ join "," $peers }}
CLUSTER_ELASTIC: 1
CLUSTER_TLS_CERT: /secrets/peer-tls/tls.crt
CLUSTER_TLS_KEY: /secrets/peer-tls/tls.key
CLUSTER_TLS_CA: /secrets/peer-tls/ca.crt
{{- if eq .component "read-replica" }}
CLUSTER_NON_VOTER: 1
{{- end }}
{{- end }}
