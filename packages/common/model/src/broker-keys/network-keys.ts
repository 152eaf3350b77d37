/** Limits on connections and requests. */
import type { ConfigKey } from '../config-key.ts'
import { parseConnectionOverrides } from './connection-overrides.ts'

const int = { type: 'int', effect: 'supported' } as const
const long = { type: 'long', effect: 'supported' } as const
const string = { type: 'string', effect: 'supported' } as const

export const networkKeys = [
  {
    name: 'socket.request.max.bytes',
    ...int,
    default: '104857600',
    min: 1024,
    documentation: 'Maximum request size.',
  },
  {
    name: 'queued.max.request.bytes',
    ...long,
    default: '-1',
    documentation:
      'Memory for all clients together: requests, pending writes, decompressed records and unsent responses. Zero or less selects 256 MiB, or less under a memory limit; other values are raised to at least 16 MiB.',
  },
  {
    name: 'naru.connection.max.inflight.bytes',
    ...int,
    default: '33554432',
    min: 1024,
    documentation:
      'Maximum bytes of in-flight requests per connection. Above the limit, the broker stops reading from the connection.',
  },
  {
    name: 'connections.max.idle.ms',
    ...long,
    default: '600000',
    format: { pattern: /[1-9]/, description: '-1 (unlimited) or at least 1' },
    documentation: 'Idle connection timeout; -1 for no limit.',
  },
  {
    name: 'max.connections',
    ...int,
    default: '2147483647',
    min: 0,
    documentation:
      'Maximum client connections over all Kafka and gRPC listeners. The descriptor limit also bounds them.',
  },
  {
    name: 'naru.principal.share.percent',
    ...int,
    default: '50',
    min: 1,
    max: 100,
    documentation:
      'Keeps one user from exhausting the limits on connections, gRPC calls and streams, fetch sessions, and group and transaction state. An authenticated principal may use this percentage of the capacity that other principals are not using.',
  },
  {
    name: 'max.connections.per.ip',
    ...int,
    default: '2147483647',
    min: 0,
    documentation: 'Maximum client connections from one IP address.',
  },
  {
    name: 'max.connections.per.ip.overrides',
    ...string,
    default: '',
    supported: {
      values: 'IP:count entries',
      test: (value) => parseConnectionOverrides(value) !== undefined,
    },
    documentation:
      'Overrides of `max.connections.per.ip`, such as `10.0.0.1:200,[::1]:50`. Host names other than localhost are not resolved.',
  },
  {
    name: 'max.connection.creation.rate',
    ...int,
    default: '2147483647',
    min: 0,
    documentation: 'Maximum new client connections per second. Further ones are closed.',
  },
  {
    name: 'max.incremental.fetch.session.cache.slots',
    ...int,
    default: '20000',
    min: 0,
    documentation:
      "Maximum number of cached fetch sessions. Kafka's default is 1000. Together they hold up to about 150,000 partitions. A consumer without a session lists all its partitions in each fetch.",
  },
  {
    name: 'fetch.max.bytes',
    ...int,
    default: '57671680',
    min: 1024,
    documentation:
      'Maximum size of a fetch response. The first batch is returned even if it is larger.',
  },
  {
    name: 'max.request.partition.size.limit',
    ...int,
    default: '2000',
    min: 1,
    documentation: 'Maximum partitions per DescribeTopicPartitions response.',
  },
] as const satisfies readonly ConfigKey[]
