apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kissvdb.name" . }}
  labels: {{- include "kissvdb.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kissvdb.selector" . | nindent 6 }}
      app.kubernetes.io/component: voter
