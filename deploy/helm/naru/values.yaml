# See docs/guides/KUBERNETES.md.
image:
  # Required: where you pushed the image of deploy/Dockerfile.
  repository: ''
  # Default: the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
  pullSecrets: []

clusterDomain: cluster.local

broker:
  replicas: 3
  # Brokers 0 to voters - 1 form the first quorum. Later, change it only to 0, with which no
  # broker or controller can form a new cluster.
  voters: 3
  # Brokers per pod, each of which can use one core. See docs/guides/SIZING.md. Raise `resources`
  # with it, and drain the shards that go before you lower it.
  shards: 1
  # Entries of server.properties, such as `num.partitions: 6`.
  config: {}
  env: []
  # For the object store's credentials. `name` is an existing account, unless `create` is set.
  # `zones` and `external` create one if there is no name.
  serviceAccount: { create: false, name: '', annotations: {} }
  storage:
    size: 100Gi
    # Default: the cluster's default class.
    className: ''
  resources:
    requests: { cpu: 1, memory: 1Gi }
    # Includes the page cache. The memory bounds derive from it: see docs/guides/SIZING.md.
    limits: { memory: 4Gi }
  # RollingUpdate, or OnDelete to restart the brokers yourself.
  updateStrategy: RollingUpdate
  # How long a deleted broker or controller keeps running while the cluster cannot do without it.
  # 0 stops it at once, also if it is already waiting.
  maxStopDelaySeconds: 86400
  # The time for the shutdown that follows.
  terminationGracePeriodSeconds: 120
  # Whether two brokers must not share a node. Otherwise that is only avoided.
  requireDistinctNodes: true
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

# Who votes: `brokers`, or `controllers`, with which the brokers have process.roles=broker. In a
# running cluster, first move the votes. See docs/reference/HELM-CHART.md.
quorum: brokers

# Dedicated controllers. Their node ids start at 9000.
controllers:
  replicas: 0
  # Added to broker.config and broker.env, which controllers get too.
  config: {}
  env: []
  storage:
    size: 10Gi
    className: ''
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 2Gi }
  updateStrategy: RollingUpdate
  # Whether two controllers must not share a node. Otherwise that is only avoided.
  requireDistinctNodes: true
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

# See docs/guides/RECOVERY.md.
recovery:
  # Scales the brokers and controllers to zero, and keeps their volumes.
  stopBrokers: false
  # Broker or controller ids. Each gets an idle pod NAME-recovery-ID with its volume and config.
  brokers: []

zones:
  # Spreads the brokers evenly over zones, and sets broker.rack to each one's zone.
  # Creates a ClusterRole that may get nodes.
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

tls:
  # A Secret with the brokers' certificate. Enables TLS on all listeners.
  secretName: ''
  # Its entry with the private key and the certificate chain.
  keystoreKey: tls-combined.pem
  # Its entry with the certificate authority.
  caKey: ca.crt

auth:
  # A Secret whose entry `users` is `name:password,...`: the SCRAM users of a new cluster.
  # Enables SASL and ACLs, and requires TLS.
  usersSecret: ''
  superUsers: ['User:admin']

# Access from outside of Kubernetes, through a Service for each pod and one for bootstrapping.
external:
  # NodePort or LoadBalancer. Requires auth, unless allowInsecure is set.
  type: ''
  allowInsecure: false
  # The advertised name, in which {id} is the ordinal of the pod: naru-{id}.example.com.
  # Default: the address of the pod's node, or of its load balancer.
  host: ''
  # Of each Service. {id} is the ordinal, or `bootstrap`.
  annotations: {}
  # For NodePort: the bootstrap port. Pod N gets this + 100 * (N + 1), and gRPC the next port.
  # Default: assigned by Kubernetes. Required with shards.
  firstNodePort: 0
  # For LoadBalancer: the CIDR blocks that may connect. Default: all.
  sourceRanges: []
  loadBalancerClass: ''

# PodMonitors and a PrometheusRule, for the Prometheus Operator.
monitoring:
  enabled: false
  # The labels by which your Prometheus selects them.
  labels: {}
  # A Secret with the entries `username` and `password`. Required with auth.
  credentialsSecret: ''
  # Names from alerts.yml.
  disabledAlerts: []

test:
  # A Secret whose entry `client.properties` has the SASL settings for `helm test`. The user
  # must be able to describe the cluster and all topics, and to use a temporary topic.
  # Default: the first super user in auth.usersSecret.
  credentialsSecret: ''

networkPolicy:
  # Only brokers may connect to the ports that brokers use among themselves.
  enabled: true
  # Who else may connect to the brokers and services, as the `from` of a NetworkPolicy rule.
  # Default: the pods of the release's namespace. For all namespaces: [{ namespaceSelector: {} }]
  clients: []
  # Who may also connect to the HTTP ports. monitoring.enabled requires this or `clients`.
  monitoring: []

# Each service can override these.
serviceDefaults:
  enabled: false
  replicas: 1
  # Entries of its properties file.
  config: {}
  env: []
  # A Secret whose entry `client.properties` has its SASL settings. Required with auth.
  credentialsSecret: ''
  # A Secret with a certificate for HTTPS, in the format of tls.secretName. Required with auth.
  tlsSecret: ''
  # As broker.serviceAccount. The S3 and Iceberg connectors use that of `connect`.
  serviceAccount: { create: false, name: '', annotations: {} }
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 1Gi }
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

# `links` names the config key that receives the URL of another service, if that one is enabled.
services:
  registry:
    port: 8081
  rest:
    port: 8082
    links: { registry: schema.registry.url }
  connect:
    port: 8083
    resources: { limits: { memory: 2Gi } }
    links: { registry: schema.registry.url }
  mirror:
    port: 8084
  sql:
    port: 8088
    resources: { limits: { memory: 2Gi } }
    links: { registry: ksql.schema.registry.url, connect: ksql.connect.url }
    config: { ksql.streams.state.dir: /data/sql }
  console:
    port: 8080
    links: { registry: schema.registry.url, connect: connect.url, mirror: mirror.url, sql: sql.url }

# Runs `naru apply` after each installation and upgrade. See docs/reference/HELM-CHART.md.
apply:
  # A resource file: its text, as from --set-file, or a map.
  file: null
  # By file name, the text of each schema that it names with `file`.
  schemaFiles: {}
  # A Secret with an entry NAME for each ${secret:NAME}.
  secretName: ''
  # A Secret whose entry `client.properties` has an administrator's SASL settings. Required with auth.
  credentialsSecret: ''
  # Deletes the resources that a section of the file omits.
  prune: false
  # The revision of the one upgrade that may delete topics and shorten retention.
  allowDataLossInRevision: 0
  env: []
  podAnnotations: {}
