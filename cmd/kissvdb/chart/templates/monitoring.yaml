{{- $name := include "kissvdb.name" . }}
{{- $labels := merge (include "kissvdb.labels" . | fromYaml) .Values.monitoring.labels }}
{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "kissvdb.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: api
      path: /v1/metrics
      scheme: {{ include "kissvdb.scheme" . }}
      authorization:
        {{- with .Values.secrets.metricsToken }}
        credentials: {name: {{ quote . }}, key: token}
        {{- else }}
        credentials: {name: {{ include "kissvdb.apiKeySecret" . | quote }}, key: api-key}
        {{- end }}
      {{- with .Values.secrets.apiTLS }}
      tlsConfig:
        serverName: {{ $name }}.{{ $.Release.Namespace }}.svc
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
      {{- end }}
      relabelings: # the alerts expect the job label to name a cluster, and the instance label a node
        - {action: replace, targetLabel: job, replacement: {{ .Release.Namespace }}/{{ $name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec: {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}
