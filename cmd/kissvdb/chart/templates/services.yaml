# Gives each pod a DNS name even before it is ready, because the nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kissvdb.name" . }}-nodes
  labels:
    {{- include "kissvdb.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "kissvdb.selector" . | nindent 4 }}
  ports:
    - {name: api, port: 9917, targetPort: api}
    - {name: peers, port: 9918, targetPort: peers}
{{- range $component, $name := include "kissvdb.sets" . | fromYaml }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "kissvdb.labels" $ | nindent 4 }}
  {{- with $.Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $.Values.service.type }}
  selector:
    {{- include "kissvdb.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
  ports:
    - {name: api, port: 9917, targetPort: api}
{{- end }}
