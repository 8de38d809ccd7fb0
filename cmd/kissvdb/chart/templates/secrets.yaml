{{- /* Generates the Secrets that the user has not supplied. Upgrades reuse the existing contents. */ -}}
{{- if not .Values.secrets.apiKey }}
{{- $secret := include "kissvdb.apiKeySecret" . }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {{- include "kissvdb.labels" . | nindent 4 }}
data:
  {{- with lookup "v1" "Secret" .Release.Namespace $secret }}
  {{- toYaml .data | nindent 2 }}
  {{- else }}
  api-key: {{ randAlphaNum 48 | b64enc }}
  {{- end }}
{{- end }}
{{- if not .Values.secrets.peerTLS }}
{{- $secret := include "kissvdb.peerTLSSecret" . }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {{- include "kissvdb.labels" . | nindent 4 }}
type: kubernetes.io/tls
data:
  {{- with lookup "v1" "Secret" .Release.Namespace $secret }}
  {{- toYaml .data | nindent 2 }}
  {{- else }}
  {{- /* One certificate names all pods that values.schema.json allows. */}}
  {{- $name := include "kissvdb.name" . }}
  {{- $nodes := list }}
  {{- range until 9 }}{{ $nodes = append $nodes (printf "%s-%d" $name .) }}{{ end }}
  {{- range until 32 }}{{ $nodes = append $nodes (printf "%s-read-%d" $name .) }}{{ end }}
  {{- $authority := genCAWithKey (print $name " authority") 3650 (genPrivateKey "ecdsa") }}
  {{- $certificate := genSignedCertWithKey $name nil $nodes 3650 $authority (genPrivateKey "ecdsa") }}
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  {{- end }}
{{- end }}
