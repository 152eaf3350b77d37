import { type CompressionType, compressionTypes } from '@naru/records'
import type { Acks } from '../encoded-batch.ts'
import { NaruError } from '../errors.ts'
import { checkOptions, is, type Rules } from '../validation.ts'
import type { Partitioner } from './partitioner.ts'
import type { Bytes, Serializers } from './producer-record.ts'

export interface ProducerSettings {
  /** The codec of each batch (`compression.type`). Default: `none`. */
  readonly compression: CompressionType
  /** Default: `all`, which transactions require. */
  readonly acks: Acks
  /** Maximum batching delay (`linger.ms`). Default: 0. */
  readonly lingerMs: number
  /** Bytes at which a batch is sent without lingering (`batch.size`). Default: 256 KiB. */
  readonly batchSize: number
  /**
   * Maximum buffered bytes (`buffer.memory`), of which one partition may use most but not all.
   * Further sends block; see `Producer.ready`. Default: 32 MiB.
   */
  readonly bufferMemory: number
  /** Time after which a blocked send rejects with NARU_OVERLOADED. Default: 60 s. */
  readonly maxBlockMs: number
  /** Time after which the coordinator aborts an open transaction. Default: 60 s. */
  readonly transactionTimeoutMs: number
  /** 1 keeps the protocol before KIP-890 even if the cluster supports version 2. Default: 2. */
  readonly maxTransactionVersion: 1 | 2
}

/** The options of `Client.producer`. */
export interface ProducerOptions<K = Bytes, V = Bytes>
  extends Partial<ProducerSettings>,
    Serializers<K, V> {
  /** Enables transactions. A newer producer with the same id fences this one. */
  readonly transactionalId?: string | undefined
  /** Whether a broker with `auto.create.topics.enable` may create a topic. Default: true. */
  readonly allowAutoTopicCreation?: boolean | undefined
  /** Chooses the partition of a record that names none. Default: the Java client's choice. */
  readonly partitioner?: Partitioner<K, V> | undefined
  /**
   * Whether sends get spans and trace headers while an OpenTelemetry SDK is registered. A function
   * decides by topic. Default: true.
   */
  readonly tracing?: boolean | ((topic: string) => boolean) | undefined
}

const rules: Rules<ProducerOptions<never, never>> = {
  compression: is.oneOf(...compressionTypes),
  acks: is.oneOf('all', 'leader'),
  lingerMs: is.number(0),
  batchSize: is.number(0),
  bufferMemory: is.number(0),
  maxBlockMs: is.number(0),
  transactionTimeoutMs: is.number(1),
  maxTransactionVersion: is.oneOf(1, 2),
  keySerializer: is.withMethods('serialize'),
  valueSerializer: is.withMethods('serialize'),
  transactionalId: is.name,
  allowAutoTopicCreation: is.boolean,
  partitioner: is.function,
  tracing: is.either(is.boolean, is.function),
}

/** Applies the defaults. Throws NARU_INVALID for an invalid option. */
export function resolveSettings<K, V>(options: ProducerOptions<K, V>): ProducerSettings {
  checkOptions('producer', options, rules)
  const settings: ProducerSettings = {
    compression: options.compression ?? 'none',
    acks: options.acks ?? 'all',
    lingerMs: options.lingerMs ?? 0,
    batchSize: options.batchSize ?? 256 << 10,
    bufferMemory: options.bufferMemory ?? 32 << 20,
    maxBlockMs: options.maxBlockMs ?? 60_000,
    transactionTimeoutMs: options.transactionTimeoutMs ?? 60_000,
    maxTransactionVersion: options.maxTransactionVersion ?? 2,
  }
  if (options.transactionalId !== undefined && settings.acks !== 'all')
    throw new NaruError('NARU_INVALID', `acks must be all for transactions, got ${settings.acks}`)
  return settings
}
