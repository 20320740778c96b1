# See docs/containers.md. The cluster must use IPv4.

image:
  repository: distdb
  # By default, the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets for the registry.
  pullSecrets: []

# The nodes that vote: 3 to 50, or 0 to stop the cluster. They join and leave by themselves.
nodes: 3

# Nodes that never vote, behind the service <release>-read. Their ids begin at 50.
readReplicas: 0

# An existing secret with the keys DISTDB_CLUSTER_SECRET and DISTDB_TOKEN. By default, it has the name of the release.
secretName: ""

tls:
  # An existing secret with the keys tls.crt, tls.key and ca.crt. With it, nodes accept only https. Set it when you install.
  secretName: ""
  # Run without TLS, so that tokens and data cross the network unencrypted. Either this or secretName is required.
  allowHttp: false

# Scheduled backups, in <namespace>/<release>/backups of either a bucket or a volume.
backup:
  # An existing claim that all pods can mount (ReadWriteMany).
  claimName: ""
  s3:
    # Such as s3://bucket/prefix.
    url: ""
    region: ""
    # The address of a store other than Amazon's.
    endpoint: ""
    # An existing secret whose key "credentials" is a credentials file of AWS. Without it, the service account needs a role.
    secretName: ""
  every: 1h
  keep: 24
  # Whether to store the log too, in <namespace>/<release>/log, for restores to any time since the oldest backup.
  archive: false
  # An existing secret whose key "key" encrypts backups and the log.
  keySecretName: ""

# The volume of each node. Kubernetes does not allow changing these values later.
storage:
  size: 10Gi
  # By default, the cluster's default class.
  className: ""

# With the default options, a node that writes to one database stays below this limit; see "Memory" in docs/configuration.md. There is no
# limit for the processor, because a throttled leader misses its heartbeats.
resources:
  requests: { cpu: 100m, memory: 512Mi }
  limits: { memory: 4Gi }

networkPolicy:
  enabled: true
  # What may connect besides the nodes, as in "from" of a NetworkPolicy. By default, all pods of the namespace.
  clients:
    - podSelector: {}

# More options of the nodes (docs/configuration.md), as texts, such as DISTDB_TIMEOUT: 30s.
env: {}

serviceAccountAnnotations: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
