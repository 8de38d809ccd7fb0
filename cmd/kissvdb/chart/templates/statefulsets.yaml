{{- range $component, $name := include "kissvdb.sets" . | fromYaml }}
{{- $voter := eq $component "voter" }}
{{- $selector := printf "%s\napp.kubernetes.io/component: %s" (include "kissvdb.selector" $) $component }}
{{- $context := dict "Values" $.Values "Release" $.Release "Chart" $.Chart "component" $component }}
{{- $container := include "kissvdb.container" $context }}
{{- $scheme := include "kissvdb.scheme" $ | upper }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "kissvdb.labels" $ | nindent 4 }}
  annotations:
    kissvdb/founders: {{ int $.Values.founders | quote }}
spec:
  replicas: {{ ternary $.Values.replicaCount $.Values.readReplicas $voter | int }}
  serviceName: {{ include "kissvdb.name" $ }}-nodes
  podManagementPolicy: Parallel # no pod is ready before a majority runs
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- $selector | nindent 8 }}
      {{- with $.Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- if and $voter $.Values.restore.from }}
      initContainers:
        - name: restore
          args:
            - restore
            - {{ quote $.Values.restore.from }}
            - --if-empty
            - --if-node={{ $name }}-0 # only the first pod restores, and the other pods copy its data
            {{- range $flag, $value := pick $.Values.restore "to" "cluster" }}
            {{- if $value }}
            - --{{ $flag }}
            - {{ include "kissvdb.string" $value }}
            {{- end }}
            {{- end }}
          {{- $container | nindent 10 }}
      {{- end }}
      containers:
        - name: kissvdb
          args: [serve]
          {{- $container | nindent 10 }}
          ports:
            - {name: api, containerPort: 9917}
            - {name: peers, containerPort: 9918}
          startupProbe: # allows an hour for loading the data
            httpGet: {path: /livez, port: api, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /livez, port: api, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: api, scheme: {{ $scheme }}}
            {{- if and $voter (gt (int $.Values.founders) 1) }}
            {{- /*
            The StatefulSet's own minReadySeconds cannot pace parallel pods. Before Kubernetes 1.34, updates
            ignore it. From 1.37, updates delete at once all pods that have been ready for less than
            that time. Evictions always ignore it.
            */}}
            initialDelaySeconds: {{ int $.Values.minReadySeconds }}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
      terminationGracePeriodSeconds: {{ add 30 $.Values.drainSeconds }} # 20 s to give up the vote, 5 s to stop
      {{- include "kissvdb.pod" $context | nindent 6 }}
      {{- include "kissvdb.spread" (dict "spread" $.Values.spread "selector" (fromYaml $selector)) | trim | nindent 6 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: {{ quote $.Values.storage.size }}}
        {{- with $.Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- end }}
