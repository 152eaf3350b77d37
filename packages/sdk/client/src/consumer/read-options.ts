import { nearestName } from '@naru/model'
import { NaruError } from '../errors.ts'
import { type IsolationLevel, isIsolationLevel, isPosition, type Position } from '../offsets.ts'
import type { Deserializer } from '../serde.ts'
import { is, type Rules } from '../validation.ts'
import type { DeserializationError } from './consumed.ts'
import type { GapError, OpenTransaction } from './gap.ts'
import type { ReadBudget } from './read-budget.ts'

/** The fetch limits and the isolation level, which every kind of consumer accepts. */
export interface FetchOptions {
  /** `read_uncommitted` also delivers open and aborted transactions. Default: `read_committed`. */
  readonly isolationLevel?: IsolationLevel | undefined
  /**
   * Called once for an open transaction that has held up a partition for 5 s, or at which a read to
   * the end stops. The records behind it follow when it commits, aborts or times out. Without this
   * option, only a read to the end reports the transaction, to the client's `onError`.
   */
  readonly onOpenTransaction?: ((transaction: OpenTransaction) => void) | undefined
  /** `fetch.max.bytes`. Up to two responses per broker are buffered. Default: 16 MiB. */
  readonly fetchMaxBytes?: number | undefined
  /** `max.partition.fetch.bytes`. A larger batch is still returned (KIP-74). Default: 1 MiB. */
  readonly maxPartitionFetchBytes?: number | undefined
  /** `fetch.min.bytes`. Default: 1. */
  readonly fetchMinBytes?: number | undefined
  /** `fetch.max.wait.ms`. A seek or a new assignment may also wait this long. Default: 500. */
  readonly fetchMaxWaitMs?: number | undefined
  /** `client.rack`. Allows fetching from the closest replica (KIP-392). */
  readonly rack?: string | undefined
  /** Time after which a preferred read replica expires. Default: 5 minutes. */
  readonly replicaMaxAgeMs?: number | undefined
  /** Whether deliveries get spans while an OpenTelemetry SDK is registered. Default: true. */
  readonly tracing?: boolean | undefined
  /**
   * Bounds memory across readers. A poll then returns records of one chunk. Default: unlimited.
   * @internal
   */
  readonly budget?: ReadBudget | undefined
}

/** How a consumer decodes records. Null keys and values bypass the deserializers. */
export interface Deserializers<K, V> {
  /** Decodes non-null keys. Default: keys are buffers. */
  readonly keyDeserializer?: Deserializer<K> | undefined
  /** Decodes non-null values. Default: values are buffers. */
  readonly valueDeserializer?: Deserializer<V> | undefined
  /**
   * Return to skip the record, or throw to stop at it. By default the error is thrown, as it always
   * is if the deserializer's error is `retriable`.
   */
  readonly onDeserializationError?: ((error: DeserializationError) => unknown) | undefined
}

/** What a consumer does if it has no valid offset. */
export interface ResetOptions {
  /**
   * Where a group starts in a topic that it has never read. Unlike Kafka's `auto.offset.reset`, it
   * applies neither to a partition or topic that appears later, which is read from its beginning,
   * nor after a gap. With `none`, a new group fails, and so does a gap without `onGap`.
   *
   * Default: `earliest`, or `latest` for a consumer without a group.
   */
  readonly autoOffsetReset?: Position | 'none' | undefined
  /**
   * Called, and awaited, before the consumer continues at `gap.nextOffset`. Throw to stop before
   * the gap instead. By default, the gap is reported to the client's `onError`.
   */
  readonly onGap?: ((gap: GapError) => unknown) | undefined
}

export function isolationOf(options: Pick<FetchOptions, 'isolationLevel'>): IsolationLevel {
  return options.isolationLevel ?? 'read_committed'
}

export const fetchDefaults = {
  fetchMaxBytes: 16 << 20,
  maxPartitionFetchBytes: 1 << 20,
  fetchMinBytes: 1,
  fetchMaxWaitMs: 500,
} as const

/** Maximum fetch wait on an idle topic. Detection of a hung broker is delayed by this much. */
export const defaultMaxIdleWaitMs = 4_000

export const fetchRules: Rules<FetchOptions> = {
  isolationLevel: isIsolationLevel,
  onOpenTransaction: is.function,
  fetchMaxBytes: is.number(0),
  maxPartitionFetchBytes: is.number(0),
  fetchMinBytes: is.number(0),
  fetchMaxWaitMs: is.number(0),
  rack: is.string,
  replicaMaxAgeMs: is.number(0),
  tracing: is.boolean,
  budget: is.object,
}

export const deserializerRules: Rules<Deserializers<unknown, unknown>> = {
  keyDeserializer: is.withMethods('deserialize'),
  valueDeserializer: is.withMethods('deserialize'),
  onDeserializationError: is.function,
}

export const resetRules: Rules<ResetOptions> = {
  autoOffsetReset: is.either(is.oneOf('none'), isPosition),
  onGap: is.function,
}

/** Names of the start position in other calls and clients. */
const startSynonyms = ['from', 'position', 'fromBeginning', 'autoOffsetReset']

/**
 * Other fields are allowed, so that any object that names a partition can be passed. A misnamed
 * `offset` is not, because the default would silently skip records.
 */
export function checkStart(start: { readonly offset?: unknown }): void {
  if (start.offset !== undefined) return
  for (const name of Object.keys(start)) {
    if (name === 'offset') continue
    if (startSynonyms.includes(name) || nearestName(name, ['offset']) !== undefined)
      throw new NaruError('NARU_INVALID', `Unknown field ${name} of a partition: use offset`)
  }
}
