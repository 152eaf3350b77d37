/** Configs of the metadata quorum and of the internal, gRPC and HTTP listeners. */
import { allowedHostsFormat, type ConfigKey } from '../config-key.ts'

const int = { type: 'int', effect: 'supported' } as const
const list = { type: 'list', effect: 'supported' } as const

export const quorumKeys = [
  {
    name: 'process.roles',
    ...list,
    default: '',
    oneOf: ['broker', 'controller'],
    documentation:
      '`controller` alone makes the node a [dedicated controller](../guides/CLUSTER.md#dedicated-controllers), and `broker` alone a broker that never votes. With both or neither, the node is a broker that may vote. Must agree with `controller.quorum.voters`.',
  },
  {
    name: 'controller.quorum.voters',
    ...list,
    default: '',
    documentation:
      'Initial voters of the metadata quorum, as id@host:port of their internal listeners. Must be identical on all voters; other brokers use it to discover the cluster. Without this key or `controller.quorum.bootstrap.servers`, the broker forms a single-node cluster and needs no internal listener.',
  },
  {
    name: 'controller.quorum.bootstrap.servers',
    ...list,
    default: '',
    documentation:
      'Internal listeners, as host:port, through which a broker discovers the cluster. Its own address is ignored; listing only that address forms a single-node quorum.',
  },
  {
    name: 'controller.quorum.election.timeout.ms',
    ...int,
    default: '600',
    min: 100,
    documentation:
      'Time without contact from the quorum leader after which a voter starts an election. Rises to at most three times this value while heartbeats are repeatedly late.',
  },
  {
    name: 'controller.listener.names',
    ...list,
    default: '',
    documentation:
      'Names in `listeners` that do not serve clients; defaults to CONTROLLER. If voters or bootstrap servers are configured, the first is the default for `naru.internal.listeners`.',
  },
  {
    name: 'broker.session.timeout.ms',
    ...int,
    default: '2000',
    min: 1,
    documentation:
      'Time without a heartbeat after which a broker is fenced; at least twice `broker.heartbeat.interval.ms`. If not set, it is at least 4.5 heartbeat intervals. Rises to at most twice this value for a broker that is repeatedly late.',
  },
  {
    name: 'broker.heartbeat.interval.ms',
    ...int,
    default: '200',
    min: 1,
    documentation: 'Interval between broker heartbeats to the controller.',
  },
  {
    name: 'naru.internal.listeners',
    ...list,
    default: '',
    documentation:
      "The host:port to bind for inter-broker traffic; an empty host binds every address. Defaults to the controller listener, then this broker's voter address, then the inter-broker listener's host with port 9291 + node.id. Has no default without voters or bootstrap servers.",
  },
  {
    name: 'naru.internal.advertised.listeners',
    ...list,
    default: '',
    documentation:
      "The host:port advertised to other brokers. Defaults to this broker's voter address, then to the internal listener.",
  },
  {
    name: 'naru.grpc.listeners',
    ...list,
    default: '',
    documentation:
      'The host:port to bind for gRPC; an empty host binds every address. Disabled if not set. A further entry `NAME://host:port` binds a port for the clients of the Kafka listener NAME, such as those on another network, with the security of that listener.',
  },
  {
    name: 'naru.grpc.advertised.listeners',
    ...list,
    default: '',
    documentation:
      'The host:port advertised to gRPC clients; defaults to `naru.grpc.listeners`. Kafka clients discover it through DescribeConfigs, and replace an empty host, as in `:9192`, with the host they connected to. If there is an entry `NAME://host:port`, the clients of the listener NAME and of its gRPC port are given only that address.',
  },
  {
    name: 'naru.grpc.max.streams',
    ...int,
    default: '1000',
    min: 1,
    documentation:
      'Maximum concurrent gRPC streams, applied separately to consumers, queue workers and producers. The limit is divided equally among the gRPC ports. A stalled stream holds up to 1 MB. Further streams fail with RESOURCE_EXHAUSTED.',
  },
  {
    name: 'naru.grpc.keepalive.ms',
    ...int,
    default: '20000',
    min: 1,
    documentation:
      "Interval and timeout of gRPC keepalive pings. On timeout, the client's calls are closed and its partitions are reassigned to other group members.",
  },
  {
    name: 'naru.http.listeners',
    ...list,
    default: '',
    documentation:
      'The host:port to bind for HTTP health checks (`/healthz/live`, `/healthz/ready`, `/healthz/caught-up`, `/healthz/may-stop`, `/healthz/cluster`, `/healthz/safe-to-stop`, `/healthz/host-safe-to-stop`) and `/metrics`; an empty host binds every address. Opens before log recovery. Disabled if not set.',
  },
  {
    name: 'naru.http.allowed.hosts',
    ...list,
    default: '',
    format: allowedHostsFormat,
    documentation:
      'Names under which clients may reach the HTTP port, besides `localhost` and the advertised hosts, or `*` for any. Default: none on loopback, otherwise container names. IP addresses are always accepted.',
  },
  {
    name: 'naru.shards',
    ...int,
    default: '1',
    min: 1,
    max: 256,
    documentation:
      'Number of brokers that `naru start` runs on this host, each in its own process. They divide its memory and connection limits. See [shards](../guides/SIZING.md#shards).',
  },
  {
    name: 'naru.shard.port.stride',
    ...int,
    default: '10',
    min: 1,
    documentation:
      'Shard K adds K times this value to the port of each listener and advertised listener, except for HTTP.',
  },
  {
    name: 'naru.metrics.max.series',
    ...int,
    default: '5000',
    min: 1,
    max: 20_000,
    documentation:
      'The most series that a broker exports for each metric with a `topic` or `consumergroup` label. `naru_metrics_dropped_series` counts the rest.',
  },
] as const satisfies readonly ConfigKey[]
