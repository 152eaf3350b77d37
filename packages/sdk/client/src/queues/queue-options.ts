/** The options of queues, and what their handlers receive. */
import { expectedDeliveryTime, isDeliveryTime } from '@naru/model'
import type { ConsumedRecord, DeserializationError } from '../consumer/consumed.ts'
import { deserializerRules } from '../consumer/read-options.ts'
import type { Deserializer } from '../serde.ts'
import type { KeyOf, TypedTopic, ValueOf } from '../typed/index.ts'
import { checkValue, is, type Rules } from '../validation.ts'

/** The options of `Client.queue`. */
export interface QueueOptions<K = Buffer, V = Buffer> {
  /** Decodes non-null keys. Default: keys are buffers. */
  readonly keyDeserializer?: Deserializer<K> | undefined
  /** Decodes non-null values. Default: values are buffers. */
  readonly valueDeserializer?: Deserializer<V> | undefined
  /**
   * Return to reject the record, or throw to release it and stop the worker. By default the error
   * is reported, and the record is rejected. Not called if the deserializer's error is `retriable`,
   * or has the `status` 401 or 403: the worker keeps the record and retries.
   */
  readonly onDeserializationError?: ((error: DeserializationError) => unknown) | undefined
  /** `fetch.max.bytes`, per broker. A larger batch is still returned. Default: 1 MiB. */
  readonly fetchMaxBytes?: number | undefined
  /**
   * `fetch.max.wait.ms`: how long an idle worker's request waits for jobs. Default: 5 s. With
   * Apache Kafka the default is 500, because a shutdown there has to wait as long.
   */
  readonly fetchMaxWaitMs?: number | undefined
  /** How often to check for topics that match a pattern. Default: 30 s. */
  readonly topicRefreshIntervalMs?: number | undefined
  /** Whether handlers get spans while an OpenTelemetry SDK is registered. Default: true. */
  readonly tracing?: boolean | undefined
}

/** The options of `Queue.process`. */
export interface QueueProcessOptions {
  /**
   * Maximum number of handlers that run at a time. Raise it for handlers that wait for I/O. Those
   * that compute share one event loop, and need more processes instead. Default: 1.
   */
  readonly concurrency?: number | undefined
  /**
   * The time after which an attempt fails with NARU_TIMEOUT. The handler's signal then aborts, and
   * the worker no longer waits for it. Default: unlimited.
   */
  readonly jobTimeoutMs?: number | undefined
  /**
   * The attempts after which a job has failed for good, from 1 to 100. This is the group config
   * `share.delivery.count.limit`, so it applies to all workers, and outlasts this one. The worker
   * sets it when it starts, and reports a `background-error` if that replaces a value that was set.
   * `process` rejects if the brokers' bounds exclude the value, or if the user lacks
   * DESCRIBE_CONFIGS on the group, or ALTER_CONFIGS for a change. Default: the group's config,
   * which for a new queue is 10.
   */
  readonly attempts?: number | undefined
  /**
   * How long a job stays with a worker that does not renew its lock, as while a handler blocks the
   * event loop, from 5 s to 1 hour. This is the group config `share.record.lock.duration.ms`, and
   * is set like `attempts`. Default: the group's config, which for a new queue is 30 s.
   */
  readonly lockDurationMs?: number | undefined
  /**
   * Initializes the group config `share.auto.offset.reset`, which decides where the group starts in
   * a topic that it has never read. A value that is already set stays, and is reported as a
   * `background-error` if it differs. Needs the DESCRIBE_CONFIGS permission on the group, and
   * ALTER_CONFIGS to set the value. Default: the group's config, which for a new queue is
   * `earliest`.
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
  /**
   * Limits a shutdown that has no `timeoutMs` of its own: see `Queue.close`. Default: unlimited, so
   * that running jobs finish.
   */
  readonly shutdownTimeoutMs?: number | undefined
}

/** A record that was delivered to a worker of a queue. */
export interface QueueRecord<K = Buffer, V = Buffer> extends ConsumedRecord<K, V> {
  /** 1, plus the attempts that have failed. A record may have been delivered before even at 1. */
  readonly deliveryCount: number
}

/**
 * What a queue of keys `K` and values `V` delivers for the topics `T`. A record of a typed topic
 * that lacks its value or a required key fails like one that cannot be deserialized.
 */
export type QueueRecordOf<T, K, V> = T extends readonly (infer Element)[]
  ? QueueRecordOf<Element, K, V>
  : T extends TypedTopic
    ? Omit<QueueRecord, 'key' | 'value'> & {
        readonly topic: T['name']
        readonly key: T['requiresKey'] extends true ? KeyOf<T> : KeyOf<T> | null
        readonly value: ValueOf<T>
      }
    : QueueRecord<K, V>

/** The second argument of a queue's handler. */
export interface QueueContext {
  /**
   * Aborts with a `NaruError` when the record's lock is lost, `jobTimeoutMs` has passed, or a
   * shutdown stops waiting for the handler. Another worker may then receive the record, and the
   * handler's result is ignored.
   */
  readonly signal: AbortSignal
}

/**
 * Thrown by a queue's handler to reject its record. The record is not delivered again, and goes to
 * the group's dead-letter topic with the error's message.
 *
 * @example
 * ```ts
 * import { connect, RejectError } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.queue('mailers').process('emails', ({ value }) => {
 *   if (!value?.includes('@')) throw new RejectError('The address has no domain')
 *   console.log(`Sending to ${value}`)
 * })
 * ```
 */
export class RejectError extends Error {
  override readonly name = 'RejectError'
}

/**
 * Thrown by a queue's handler to have its record delivered again at `retryAtMs`, in epoch
 * milliseconds. That is not reported as an error, and with Naru costs no attempt. A time beyond the
 * group's `naru.share.delivery.delay.max.ms` makes it a dead letter.
 *
 * @example
 * ```ts
 * import { connect, RetryError } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.queue('senders').process('webhooks', async ({ value: body }) => {
 *   const { status } = await fetch('https://example.com/', { method: 'POST', body })
 *   if (status === 429) throw new RetryError({ retryAtMs: Date.now() + 60_000 })
 * })
 * ```
 */
export class RetryError extends Error {
  override readonly name = 'RetryError'
  /** When the record is delivered again, in epoch milliseconds. */
  readonly retryAtMs: number

  /** @throws NaruError with NARU_INVALID unless `retryAtMs` is epoch milliseconds, or 0. */
  constructor(options: { readonly retryAtMs: number }) {
    const retryAtMs = options?.retryAtMs
    checkValue('retryAtMs', retryAtMs, isTime)
    super(`The job asks for a retry at ${retryAtMs}`)
    this.retryAtMs = retryAtMs
  }
}

const isTime = is.rule(expectedDeliveryTime, isDeliveryTime)
/** A timer with a longer time would fire at once. */
const isTimeout = is.rule(
  `a number from 1 to ${2 ** 31 - 1}`,
  (value) => typeof value === 'number' && value >= 1 && value < 2 ** 31,
)

export const queueRules: Rules<QueueOptions<unknown, unknown>> = {
  ...deserializerRules,
  fetchMaxBytes: is.integer(1),
  fetchMaxWaitMs: is.integer(1),
  topicRefreshIntervalMs: is.number(0),
  tracing: is.boolean,
}

export const queueProcessRules: Rules<QueueProcessOptions> = {
  concurrency: is.integer(1),
  jobTimeoutMs: isTimeout,
  attempts: is.integer(1),
  lockDurationMs: is.integer(1),
  autoOffsetReset: is.oneOf('earliest', 'latest'),
  onError: is.function,
  signal: is.signal,
  shutdownTimeoutMs: is.number(0),
}
