# docs/KUBERNETES.md explains how to use these values.

image:
  repository: kissvdb
  tag: "" # defaults to the version of the chart
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

# The number of voting nodes, from `founders` to 9. Set it to 0 to stop the cluster.
replicaCount: 3
# The number of pods that bootstrap the cluster and remain members even while they are down: 3, 5,
# or 1 for a single node. It may be raised later, but never lowered.
founders: 3
# The number of non-voting nodes, up to 32.
readReplicas: 0

# The volume of each pod. Kubernetes does not allow changing these values later.
storage:
  size: 10Gi
  className: "" # empty selects the default StorageClass

# A node refuses writes before it reaches its memory limit.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Environment variables for the nodes (see docs/SETTINGS.md). They override the chart's own variables.
# Put JSON, and ids that look like numbers, in quotes.
env:
  SQLITE_ENABLED: "1"
# Names of Secrets with further variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
envSecrets: []

# Names of existing Secrets.
secrets:
  apiKey: ""       # must contain api-key; generated if empty
  peerTLS: ""      # must contain tls.crt, tls.key and ca.crt; generated if empty
  apiTLS: ""       # must contain tls.crt, tls.key and ca.crt; enables HTTPS
  backupKey: ""    # must contain backup-key; encrypts the backups
  metricsToken: "" # must contain token; if empty, Prometheus uses the API key

backup:
  to: ""    # the target of the continuous backup: s3://BUCKET/PREFIX, or /backup
  claim: "" # a ReadWriteMany PersistentVolumeClaim, which is mounted at /backup

# A backup from which the cluster starts if the volume of its first pod is empty.
restore:
  from: ""    # s3://BUCKET/PREFIX, or a path below /backup
  to: ""      # an offset or a time; by default the newest state
  cluster: "" # the id of the cluster to restore, if the source has backups of several

# A kissvdb command to run once as a Job, such as a partial restore. Use it only with `helm template`.
job:
  args: [] # the arguments of kissvdb

service:
  type: ClusterIP
  annotations: {}

# The ServiceMonitor and the alerts need the Prometheus Operator.
monitoring:
  serviceMonitor: false
  alerts: false # the rules cover every cluster that Prometheus scrapes, so enable them in one release only
  labels: {}    # the labels by which Prometheus selects the ServiceMonitor and the rules

# Topology keys over which the pods are spread. ScheduleAnyway prefers to spread the pods over the
# machines that have the key. DoNotSchedule requires spreading, and excludes machines without the key.
spread:
  kubernetes.io/hostname: ScheduleAnyway
  topology.kubernetes.io/zone: ScheduleAnyway
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
serviceAccountName: "" # the name of an existing ServiceAccount

# How long a pod continues to serve after it was told to stop.
drainSeconds: 5
# How long a voter must have run before it is ready. DNS caches forget its old address meanwhile, so
# the other nodes can reach it when an update or an eviction stops the next pod.
minReadySeconds: 30
clusterDomain: cluster.local
