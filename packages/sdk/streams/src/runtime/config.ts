import type { Clock, Logger, Random } from '@naru/base'
import type { ConnectOptions, FetchOptions, ProducerOptions } from '@naru/client'
import { systemClock, systemRandom } from '@naru/platform'
import { checkInteger, TopologyError } from '../errors.ts'
import type { IdleOptions, ProcessingOptions, UpstreamApplication } from '../processor/ports.ts'
import type { QueryServerOptions } from '../queries/query-server.ts'
import { defaultLogger } from './default-logger.ts'

interface Settings {
  /**
   * `exactly_once` commits output, state and offsets in one transaction. Kafka's clients must read
   * its output with `read_committed`. Default: `exactly_once`.
   */
  readonly processingGuarantee: 'at_least_once' | 'exactly_once'
  /**
   * The time between two commits. While there is a backlog and commits are slow, it grows to up to
   * three times their duration. Default: 100 ms, or 1 s under at-least-once.
   */
  readonly commitIntervalMs: number
  /** Instances on one machine may share it. Default: `.naru-streams`. */
  readonly stateDir: string
  /** The cache of all stores of this instance. Default: 32 MiB. */
  readonly cacheMaxBytes: number
  /** Additional copies of each task's state on other instances. Default: 0. */
  readonly standbyReplicas: number
  /** The changelog lag, in records, up to which an instance may take a task. Default: 10,000. */
  readonly acceptableRecoveryLag: number
  /** The replication factor of internal topics. Default: -1, the cluster's default. */
  readonly replicationFactor: number
  /** Where a new application starts. Later partitions are read in full. Default: `earliest`. */
  readonly autoOffsetReset: 'earliest' | 'latest'
  /**
   * Whether windows, joins and stateful processors get their input in the order of event time, also
   * across repartitionings. False gives the stream time of Kafka Streams. Default: true.
   */
  readonly watermarks: boolean
  /**
   * How long a task waits for an empty, caught-up input. -1 never waits. A task that uses
   * watermarks waits for at least `idleTimeoutMs`. Default: 0.
   */
  readonly maxTaskIdleMs: number
  /**
   * How far a timestamp may be ahead of the wall clock in a task that uses watermarks. A record
   * beyond that fails. With `Infinity`, also those within it advance time. Default: 1 hour.
   */
  readonly maxFutureMs: number
  /** The time after which the tasks of an unresponsive instance move. Default: 10 s. */
  readonly sessionTimeoutMs: number
  /** Bounds a commit interval, and how long a crashed instance blocks readers. Default: 10 s. */
  readonly transactionTimeoutMs: number
  /** How often to purge repartition topics and look for new partitions. Default: 30 s. */
  readonly maintenanceIntervalMs: number
  /** How long the local state of an unassigned task is kept. Default: 10 minutes. */
  readonly stateCleanupDelayMs: number
  /** Starts even if the topology no longer uses some of its internal topics. Default: false. */
  readonly allowOrphanedState: boolean
  /** Default: warnings, such as of late records, go to stderr at a bounded rate. */
  readonly logger: Logger
  /** Replaces the system's clock and timers, for tests. */
  readonly clock: Clock
  /** Replaces the system's source of randomness, for tests. */
  readonly random: Random
}

/** The options of a `KafkaStreams` instance. */
export interface StreamsOptions extends ProcessingOptions, IdleOptions, Partial<Settings> {
  /** Names the group and prefixes the internal topics. */
  readonly applicationId: string
  /** `host:port,host:port`. */
  readonly bootstrap: string
  /**
   * Returns the applications that write a topic. It is called for the input topics, for those of
   * the applications that it returns, and so on. This application adopts their watermarks, and a
   * topic is not idle while one of them has a backlog, so none may depend on this one. The client
   * must be able to describe their groups and topics, and to read the manifest topics that list
   * their internal topics.
   */
  readonly upstream?: ((topic: string) => readonly UpstreamApplication[]) | undefined
  /** Lets other instances query the stores of this one. */
  readonly queryServer?: QueryServerOptions
  /**
   * Returns a JSON value that the other instances get from `peerReports`.
   *
   * @internal
   */
  readonly report?: (() => object) | undefined
  /** Options of the connection, such as `ssl` and `sasl`. Default `clientId`: `applicationId`. */
  readonly client?: Omit<ConnectOptions, keyof Settings>
  /**
   * Reads the input topics on another connection, such as that of the user on whose behalf the
   * application runs, so that its ACLs and quotas apply. `client` must still describe those topics.
   */
  readonly inputClient?: StreamsOptions['client'] & { readonly bootstrap: string }
  /** Fetch limits of the consumer that reads inputs and changelogs. */
  readonly consumer?: Omit<FetchOptions, 'isolationLevel' | 'budget' | 'tracing'>
  /** Options of the producer that writes outputs and changelogs. */
  readonly producer?: Pick<
    ProducerOptions,
    'allowAutoTopicCreation' | 'compression' | 'lingerMs' | 'batchSize' | 'bufferMemory'
  >
}

export type StreamsConfig = StreamsOptions & Settings

type NumericSetting = {
  [N in keyof Settings]: Settings[N] extends number ? N : never
}[keyof Settings]

/** Applies the defaults. Throws a `TopologyError` for an invalid option. */
export function resolveConfig(options: StreamsOptions): StreamsConfig {
  const integer = (name: NumericSetting, fallback: number, min = 0) =>
    checkInteger(name, options[name] ?? fallback, min)
  const oneOf = <N extends keyof Settings>(name: N, ...choices: Settings[N][]) => {
    const value = (options[name] ?? choices[0]) as Settings[N]
    if (choices.includes(value)) return value
    throw new TopologyError(`${name} must be ${choices.join(' or ')}, got ${value}`)
  }
  const processingGuarantee = oneOf('processingGuarantee', 'exactly_once', 'at_least_once')
  const isExactlyOnce = processingGuarantee === 'exactly_once'
  const commitIntervalMs = integer('commitIntervalMs', isExactlyOnce ? 100 : 1000, 1)
  const minTransactionMs = isExactlyOnce ? 2 * commitIntervalMs : 1
  const { watermarks = true, idleTimeoutMs, idleWatermarkLagMs } = options
  if (idleTimeoutMs !== undefined) checkInteger('idleTimeoutMs', idleTimeoutMs, 0)
  if (idleWatermarkLagMs !== undefined) {
    checkInteger('idleWatermarkLagMs', idleWatermarkLagMs, 1)
    if (!watermarks) throw new TopologyError('idleWatermarkLagMs requires watermarks, got false')
  }
  const { maxFutureMs = watermarks ? 3_600_000 : Infinity } = options
  if (maxFutureMs !== Infinity) {
    checkInteger('maxFutureMs', maxFutureMs, 0)
    if (!watermarks) throw new TopologyError('maxFutureMs requires watermarks, got false')
  }
  return {
    ...options,
    watermarks,
    maxFutureMs,
    processingGuarantee,
    commitIntervalMs,
    stateDir: options.stateDir ?? '.naru-streams',
    cacheMaxBytes: integer('cacheMaxBytes', 32 << 20),
    standbyReplicas: integer('standbyReplicas', 0),
    acceptableRecoveryLag: integer('acceptableRecoveryLag', 10_000),
    replicationFactor: integer('replicationFactor', -1, -1),
    autoOffsetReset: oneOf('autoOffsetReset', 'earliest', 'latest'),
    maxTaskIdleMs: integer('maxTaskIdleMs', 0, -1),
    sessionTimeoutMs: integer('sessionTimeoutMs', 10_000, 1),
    transactionTimeoutMs: integer('transactionTimeoutMs', 10_000, minTransactionMs),
    maintenanceIntervalMs: integer('maintenanceIntervalMs', 30_000, 1),
    stateCleanupDelayMs: integer('stateCleanupDelayMs', 600_000),
    allowOrphanedState: options.allowOrphanedState ?? false,
    logger: options.logger ?? defaultLogger,
    clock: options.clock ?? systemClock,
    random: options.random ?? systemRandom,
  }
}
