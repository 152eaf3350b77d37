/** How a query becomes a Streams application. */
import { hostname } from 'node:os'
import { connectionOf } from '@naru/service-kit/thread'
import { KafkaStreams, type SilentSource, type StreamsOptions } from '@naru/streams'
import type { Source } from '../../catalog/source.ts'
import { isInterrupted } from '../../functions/limits.ts'
import type { QueryTopology } from '../../topology/queries.ts'
import type { ProcessingLogEntry } from '../../topology/runtime.ts'
import type { ClusterContext, QueryProperties, SqlConfig } from '../config.ts'

export interface Application extends Pick<StreamsOptions, 'upstream' | 'report'> {
  readonly applicationId: string
  readonly clientId: string
  /** Whether it runs on all servers, which then ask each other for rows and progress. */
  readonly isShared?: boolean
  /** Authenticates the requests between servers. */
  readonly secret?: string | undefined
  /** The caller who reads the sources, so that its ACLs and quotas apply. Default: the server. */
  readonly reader?: ReturnType<typeof connectionOf> | undefined
}

const minCacheBytes = 1 << 20
const minTransactionTimeoutMs = 10_000

export function createStreams(
  context: ClusterContext,
  { applicationId, clientId, isShared, secret, reader, upstream, report }: Application,
  query: QueryTopology,
  properties: QueryProperties,
): KafkaStreams {
  const { config, clock, random, logger } = context
  const { bootstrap, ...client } = connectionOf(config)
  const cacheMaxBytes = properties['ksql.streams.cache.max.bytes.buffering']
  const commitIntervalMs = properties['ksql.streams.commit.interval.ms']
  const isExactlyOnce = properties['ksql.streams.processing.guarantee'] !== 'at_least_once'
  const watermarks = properties['naru.query.watermarks.enable']
  const maxFutureMs = properties['naru.query.max.future.ms']
  return new KafkaStreams(query.topology, {
    applicationId,
    bootstrap,
    client: { ...client, clientId },
    ...(reader && {
      inputClient: { ...reader, clientId: 'naru-sql' },
      // A quota takes effect only after a fetch.
      consumer: { fetchMaxBytes: 1 << 20 },
    }),
    stateDir: config['ksql.streams.state.dir'],
    processingGuarantee: isExactlyOnce ? 'exactly_once' : 'at_least_once',
    commitIntervalMs,
    transactionTimeoutMs: Math.max(minTransactionTimeoutMs, 2 * commitIntervalMs),
    caching: cacheMaxBytes > 0,
    cacheMaxBytes: Math.max(cacheMaxBytes, minCacheBytes),
    maxTaskIdleMs: properties['ksql.streams.max.task.idle.ms'],
    watermarks,
    maxFutureMs: watermarks && maxFutureMs >= 0 ? maxFutureMs : Infinity,
    idleTimeoutMs: properties['naru.query.idle.timeout.ms'],
    idleWatermarkLagMs: properties['naru.query.idle.watermark.lag.ms'] || undefined,
    upstream,
    lateRecordTopic: properties['naru.query.late.rows.topic'] || undefined,
    onLateRecord: query.onLateRecord,
    onDroppedRecord: query.onDroppedRecord,
    report,
    standbyReplicas: properties['ksql.streams.num.standby.replicas'],
    sessionTimeoutMs: config['ksql.streams.session.timeout.ms'],
    // The engine has validated that a replacement suits the state of its predecessor.
    allowOrphanedState: true,
    replicationFactor: properties['ksql.streams.replication.factor'],
    producer: {
      // A deleted sink would come back without the partitions and configs of its statement.
      allowAutoTopicCreation: false,
      compression: properties['ksql.streams.producer.compression.type'],
      lingerMs: properties['ksql.streams.producer.linger.ms'],
      batchSize: properties['ksql.streams.producer.batch.size'],
      bufferMemory: properties['ksql.streams.producer.buffer.memory'],
    },
    deadLetterTopic: query.deadLetterTopic,
    onError: (error) => (isInterrupted() ? 'fail' : query.onError(error)),
    ...(isShared && { queryServer: { ...addressOf(config), secret } }),
    clock,
    random,
    logger,
  })
}

export function silenceWarning(
  { topic }: SilentSource,
  sources: readonly Source[],
): ProcessingLogEntry {
  const name = sources.find((source) => source.topic === topic)?.name ?? topic
  const message = `${name} has had no newer rows for over a minute while the query's other sources advanced, so it holds back the watermark. If such pauses are normal, set naru.query.idle.watermark.lag.ms`
  return { stage: 'warning', message, position: undefined }
}

/** Where other servers send their requests. */
function addressOf(config: SqlConfig) {
  const unbracketed = (name: string) => name.replace(/^\[|\]$/g, '')
  const host = unbracketed(new URL(config.listeners).hostname)
  const isWildcard = host === '0.0.0.0' || host === '::'
  return {
    host,
    advertisedHost: unbracketed(config['host.name']) || (isWildcard ? hostname() : host),
  }
}
