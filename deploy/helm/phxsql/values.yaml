# The values of the PhxSQL chart. docs/KUBERNETES.md describes the tasks that they serve.

# The number of voters, 3 or 5. Change it only with `helm upgrade`, never with `kubectl scale`.
size: 3

# Lets an upgrade go on although a node is unhealthy or mysqld rejects an option. Use it if the upgrade is the cure.
skipChecks: false

image:
  # Build the image with `npm run image`, and push it to your own registry.
  repository: phxsql
  # The default is the chart's appVersion. Put a tag such as "1.10" in quotes, because YAML would read it as 1.1.
  tag: ""
  pullPolicy: IfNotPresent
  # The names of Secrets with credentials for the registry.
  pullSecrets: []

# InnoDB's buffer pool and redo log are sized from limits.memory.
resources:
  requests: { cpu: "1", memory: 4Gi }
  limits: { memory: 4Gi }

storage:
  # Allow for the data, a second copy of it during a clone, an hour of mysqld's binlog, and up to 16 GiB of replicated
  # log. Kubernetes lets neither value change later.
  size: 64Gi
  # The default is the cluster's default class.
  className: ""

# Options for mysqld, such as `max_connections: 2000`. They override those that are sized from the memory limit.
mysqld: {}

# Further tables of a node's configuration (docs/CONFIG.md), such as `proxy: { workers: 2 }`, and `listen: "::"`.
settings: {}

auth:
  # A database, and a user with all privileges on it. They are created once, and never dropped.
  database: ""
  user: ""
  # Existing Secrets to use in place of the generated ones. The first two need the key `password`. The third needs the
  # key `secret`, with at least 32 characters.
  rootSecret: ""
  userSecret: ""
  clusterSecret: ""

# The certificate that MySQL clients see. By default the release's own authority issues it.
tls:
  # Further names under which clients connect, such as that of a load balancer.
  extraNames: []
  # An existing Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # Or an issuer of cert-manager that supplies ca.crt, such as `{ name: company-ca, kind: ClusterIssuer }`.
  issuerRef: {}

backup:
  # s3://BUCKET/PREFIX, with ?endpoint=https://HOST:PORT&region=REGION if necessary. Each cluster needs its own prefix.
  target: ""
  schedule: "02:00"
  retentionDays: 7
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. A restore uses it too.
  credentialsSecret: ""
  # A Secret with the key `key`, which encrypts the backups. A restore uses it too.
  keySecret: ""

# Creates the cluster from a backup. This happens only once, when the release is first installed.
restore:
  # The backup.target of the old cluster.
  from: ""
  # At most one of these ends the restore before the end of the archive.
  toTime: ""
  toGtid: ""
  beforeGtid: ""
  # With backup.keySecret, files that are not encrypted are refused. This accepts those from before the target had the key.
  # allowUnencrypted: true
  # A restore that may be wrong in tables in which the old cluster's nodes differed is refused. This accepts it.
  # acceptWrongData: true

# These need the Prometheus operator.
monitoring:
  # Creates a ServiceMonitor.
  enabled: false
  # Also creates a PrometheusRule with our alerts. They cover all clusters, so one release per Prometheus needs them.
  rules: true
  interval: 15s
  # The labels by which your Prometheus selects both.
  labels: {}

placement:
  # Whether the pods must be on different machines, and evenly spread over the zones: required, preferred or none.
  hosts: required
  zones: preferred
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""

# The three Services for clients.
service:
  type: ClusterIP
  annotations: {}

# Lets only this release's pods reach the RPC and mysqld ports, if the network plugin enforces policies.
networkPolicy: true

# A rolling upgrade waits this long after each pod. It must cover the time for which DNS caches a pod's old address.
minReadySeconds: 30

# With true, a pod that hears of no majority stays in the Services. The read-only Service then outlasts the loss of the
# majority, but a pod that is only cut off keeps getting clients, whose writes fail and whose reads are old.
readyWithoutMajority: false

clusterDomain: cluster.local
# The name of the cluster and its objects, in place of the release's. It cannot change later.
fullnameOverride: ""
# Leaves the user and group ids of the pods to the platform, as OpenShift requires.
platformAssignsUser: false
# These go on the pods of the nodes and of the jobs.
podLabels: {}
podAnnotations: {}
# Further environment variables for the nodes.
extraEnv: []
# The annotations of the nodes' service account, for example to reach S3 without keys.
serviceAccountAnnotations: {}
