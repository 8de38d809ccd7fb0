# docs/KUBERNETES.md explains how to use these values.

image:
  repository: kissvdb
  tag: "" # by default the version of the chart
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

# Voters, from `founders` to 9. With 0, the cluster is stopped.
replicaCount: 3
# The first pods, which form the cluster and remain members while they are down: 3, 5, or 1 for a
# single node. It may be raised later, but never lowered.
founders: 3
# Nodes without a vote, up to 32.
readReplicas: 0

# The volume of each pod. Kubernetes does not allow changing these values later.
storage:
  size: 10Gi
  className: "" # by default that of the Kubernetes cluster

# A node refuses writes before it reaches its memory limit.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Variables of the nodes (docs/SETTINGS.md). They override those of the chart.
env:
  SQLITE_ENABLED: "1"
# Names of Secrets with further variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
envSecrets: []

# Names of existing Secrets.
secrets:
  apiKey: ""       # with api-key; by default generated
  peerTLS: ""      # with tls.crt, tls.key and ca.crt; by default generated
  apiTLS: ""       # with tls.crt, tls.key and ca.crt; enables HTTPS
  backupKey: ""    # with backup-key; encrypts the backups
  metricsToken: "" # with token, for Prometheus; by default it gets the API key

backup:
  to: ""    # of the continuous backup: s3://BUCKET/PREFIX, or /backup
  claim: "" # a ReadWriteMany PersistentVolumeClaim, which is mounted at /backup

# A backup from which the cluster starts if the volume of its first pod is empty.
restore:
  from: ""    # s3://BUCKET/PREFIX, or a path below /backup
  to: ""      # an offset or a time; by default the newest state
  cluster: "" # whose backup to take, if there are several

# A command to run once beside the cluster, such as an undo. Only for helm template.
job:
  args: [] # those of kissvdb

service:
  type: ClusterIP
  annotations: {}

# Both need the Prometheus Operator.
monitoring:
  serviceMonitor: false
  alerts: false # they cover all clusters of a Prometheus: enable them in one release
  labels: {}    # by which Prometheus selects both

# Topology keys over which the pods are spread. ScheduleAnyway prefers that on the machines that have
# the key. DoNotSchedule requires it, and excludes the other machines.
spread:
  kubernetes.io/hostname: ScheduleAnyway
  topology.kubernetes.io/zone: ScheduleAnyway
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
serviceAccountName: "" # an existing one

# How long a pod continues to serve after it was told to stop.
drainSeconds: 5
# How long a voter must have run before it is ready. DNS caches forget its old address meanwhile, so
# the others can reach it when an update or an eviction stops the next one.
minReadySeconds: 30
clusterDomain: cluster.local
