/** The options of queues, and what their handlers receive. */
import type { ConsumedRecord, DeserializationError } from '../consumer/consumed.ts'
import { deserializerRules } from '../consumer/read-options.ts'
import type { Deserializer } from '../serde.ts'
import type { KeyOf, TypedTopic, ValueOf } from '../typed/index.ts'
import { is, type Rules } from '../validation.ts'

/** The options of `Client.queue`. */
export interface QueueOptions<K = Buffer, V = Buffer> {
  /** Decodes non-null keys. Default: keys are buffers. */
  readonly keyDeserializer?: Deserializer<K> | undefined
  /** Decodes non-null values. Default: values are buffers. */
  readonly valueDeserializer?: Deserializer<V> | undefined
  /**
   * Return to reject the record, or throw to release it and stop. By default the error is thrown.
   * Not called if the deserializer's error is `retriable`: the worker keeps the record and retries.
   */
  readonly onDeserializationError?: ((error: DeserializationError) => unknown) | undefined
  /** `fetch.max.bytes`, per broker. A larger batch is still returned. Default: 1 MiB. */
  readonly fetchMaxBytes?: number | undefined
  /** `fetch.max.wait.ms`. Shutdown may also wait this long. Default: 500. */
  readonly fetchMaxWaitMs?: number | undefined
  /** How often to check for topics that match a pattern. Default: 30 s. */
  readonly topicRefreshIntervalMs?: number | undefined
  /** Whether handlers get spans while an OpenTelemetry SDK is registered. Default: true. */
  readonly tracing?: boolean | undefined
}

/** The options of `Queue.process`. */
export interface QueueProcessOptions {
  /** Maximum number of handlers that run at a time, and of records acquired. Default: 16. */
  readonly concurrency?: number | undefined
  /**
   * Initializes the group config `share.auto.offset.reset`, which decides where the group starts in
   * a topic that it has never read. A value that is already set stays, and is reported as a
   * `background-error` if it differs. Needs the DESCRIBE_CONFIGS permission on the group, and
   * ALTER_CONFIGS to set the value. Default: the group's config, which is `latest` unless it was
   * changed, so that **records produced before the group's first worker are skipped**.
   */
  readonly autoOffsetReset?: 'earliest' | 'latest' | undefined
  /**
   * Called with the error of a handler, whose record is released or rejected in any case. Default:
   * the error is reported as a `background-error` event.
   */
  readonly onError?:
    | ((error: unknown, record: QueueRecord<unknown, unknown>) => unknown)
    | undefined
  /** Shuts the worker down like `Queue.close` when aborted. */
  readonly signal?: AbortSignal | undefined
  /** The `timeoutMs` of a shutdown that `signal` or a failure starts. Default: 30 s. */
  readonly shutdownTimeoutMs?: number | undefined
}

/** A record that was delivered to a worker of a queue. */
export interface QueueRecord<K = Buffer, V = Buffer> extends ConsumedRecord<K, V> {
  /** 1 for the first attempt. An attempt that a leader's failure has ended may not be counted. */
  readonly deliveryCount: number
}

/** What a queue of keys `K` and values `V` delivers for the topics `T`. */
export type QueueRecordOf<T, K, V> = T extends readonly (infer Element)[]
  ? QueueRecordOf<Element, K, V>
  : T extends TypedTopic
    ? QueueRecord<KeyOf<T>, ValueOf<T>> & { readonly topic: T['name'] }
    : QueueRecord<K, V>

/** The second argument of a queue's handler. */
export interface QueueContext {
  /**
   * Aborts with a `NaruError` when the record's lock is lost, or a shutdown stops waiting for the
   * handler. Another worker may then receive the record, and the handler's result is ignored.
   */
  readonly signal: AbortSignal
}

/**
 * Thrown by a queue's handler to reject its record. The record is not delivered again, and goes to
 * the group's dead-letter topic if it has one.
 *
 * @example
 * ```ts
 * import { connect, RejectError } from '@naru/client'
 *
 * await using client = await connect('localhost:9092')
 * await client.queue('mailers').process('emails', ({ value }) => {
 *   if (!value?.includes('@')) throw new RejectError('The address has no domain')
 *   console.log(`Sending to ${value}`)
 * })
 * ```
 */
export class RejectError extends Error {
  override readonly name = 'RejectError'
}

export const queueRules: Rules<QueueOptions<unknown, unknown>> = {
  ...deserializerRules,
  fetchMaxBytes: is.integer(1),
  fetchMaxWaitMs: is.integer(1),
  topicRefreshIntervalMs: is.number(0),
  tracing: is.boolean,
}

export const queueProcessRules: Rules<QueueProcessOptions> = {
  concurrency: is.integer(1),
  autoOffsetReset: is.oneOf('earliest', 'latest'),
  onError: is.function,
  signal: is.signal,
  shutdownTimeoutMs: is.number(0),
}
