{{- /*
Runs one command in a separate pod with its own memory. It is rendered with helm template and is
not part of the release, because a later upgrade would run it again.
*/ -}}
{{- with (.Values.job).args }}
{{- $context := dict "Values" $.Values "Release" $.Release "Chart" $.Chart "component" "job" }}
{{- /* The pod gets a different name label, so that no Service selects it. */}}
{{- $labels := merge (dict "app.kubernetes.io/name" "kissvdb-job") (include "kissvdb.labels" $ | fromYaml) }}
apiVersion: batch/v1
kind: Job
metadata:
  generateName: {{ include "kissvdb.name" $ }}-job-
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- toYaml $labels | nindent 8 }}
      {{- with $.Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      containers:
        - name: kissvdb
          args:
            {{- range . }}
            - {{ include "kissvdb.string" . }}
            {{- end }}
          {{- include "kissvdb.container" $context | nindent 10 }}
      {{- include "kissvdb.pod" $context | nindent 6 }}
{{- end }}
