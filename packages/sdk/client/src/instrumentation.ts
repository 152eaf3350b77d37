import type { Address, Logger } from '@naru/base'
import { capturesTraceKeys } from '@naru/platform'
import { stderrLog } from './error-log.ts'
import { NaruError } from './errors.ts'
import type { TopicPartition } from './partition-views.ts'
import { Tracing } from './tracing/index.ts'

export type { Tracing }

/** Work that the client does on its own, so that no call can reject with its errors. */
export type BackgroundTask =
  | 'membership'
  | 'auto-commit'
  | 'acknowledge'
  | 'fetch'
  | 'deserialize'
  | 'metadata'
  | 'transform'
  | 'abort'
  | 'dead-letter'
  | 'handler'
  | 'close'

/** What the client reports to `onEvent`. `broker` is `host:port`; `error` is set on failure. */
export type ClientEvent =
  | { readonly type: 'connect'; readonly broker: string }
  /** A connection was lost. Not reported when the client closes it. */
  | { readonly type: 'disconnect'; readonly broker: string; readonly error: Error }
  | {
      readonly type: 'request'
      readonly broker: string
      /** Kafka's name, such as `Produce`. */
      readonly api: string
      readonly apiVersion: number
      readonly correlationId: number
      readonly durationMs: number
      readonly requestBytes: number
      readonly responseBytes: number
      /** Set if no response arrived. Error codes within a response are not reported here. */
      readonly error: Error | undefined
    }
  | { readonly type: 'throttle'; readonly broker: string; readonly throttleTimeMs: number }
  | { readonly type: 'retry'; readonly retries: number; readonly error: Error }
  /**
   * Background work has failed, and the client carries on. During an outage, this repeats after
   * each `retryTimeoutMs`. `handler` is the error of a handler that `close` had abandoned, or of
   * the handler of a queue without `onError`.
   */
  | {
      readonly type: 'background-error'
      readonly task: BackgroundTask
      readonly groupId: string | undefined
      /** The job of a queue that the error is about, as `topic:partition@offset`. */
      readonly job?: string
      readonly error: unknown
    }
  /** A producer batch was acknowledged or has finally failed. */
  | {
      readonly type: 'batch'
      readonly topic: string
      readonly partition: number
      readonly recordCount: number
      readonly error?: unknown
    }
  | { readonly type: 'transaction'; readonly transactionalId: string; readonly state: string }
  /** A consumer fetched record batches. `endOffset` is the high watermark or last stable offset. */
  | ({
      readonly type: 'fetch'
      readonly bytes: number
      readonly nextOffset: bigint
      readonly endOffset: bigint
    } & TopicPartition)
  | {
      readonly type: 'commit'
      readonly groupId: string
      readonly offsets: readonly (TopicPartition & { readonly offset: bigint })[]
    }
  /** A broker has confirmed what a queue's worker did with a record. */
  | ({
      readonly type: 'acknowledge'
      readonly groupId: string
      readonly offset: bigint
      readonly deliveryCount: number
      readonly outcome: 'accept' | 'release' | 'reject'
    } & TopicPartition)
  /** A member of a classic group received the assignment of a new generation. */
  | {
      readonly type: 'group-join'
      readonly groupId: string
      readonly generationId: number
      readonly memberId: string
      readonly leaderId: string
    }
  | {
      readonly type: 'partitions-assigned' | 'partitions-revoked' | 'partitions-lost'
      readonly groupId: string
      readonly partitions: readonly TopicPartition[]
    }

export type Observer = (event: ClientEvent) => void

export type ErrorListener = (
  error: unknown,
  origin: {
    readonly task: BackgroundTask
    readonly groupId: string | undefined
    readonly job?: string
  },
) => void

export interface InstrumentationOptions {
  /** Receives failures and throttling at `warn`, retries and other events at `debug`. */
  readonly logger?: Logger | undefined
  /** Called synchronously, for metrics. Its exceptions and rejections count as a handler's. */
  readonly onEvent?: Observer | undefined
  /**
   * Receives the error of each `background-error` event: one that no call can reject with. Without
   * this or a `logger`, such errors go to stderr, at a bounded rate.
   */
  readonly onError?: ErrorListener | undefined
  /**
   * Whether the client creates spans and trace headers while an OpenTelemetry SDK is registered.
   * False also applies to its producers and consumers. See docs/guides/TRACING.md. Default: true.
   */
  readonly tracing?: boolean | undefined
}

/** A batch may go to several brokers, so spans name the first bootstrap server. */
export function createTracing(
  { tracing }: InstrumentationOptions,
  clientId: string,
  [server]: readonly Address[],
): Tracing | undefined {
  if (tracing === false) return undefined
  const attributes = {
    'messaging.client.id': clientId,
    'server.address': server?.host,
    'server.port': server?.port,
  }
  return new Tracing(attributes, capturesTraceKeys())
}

const hookOrigin = { task: 'handler', groupId: undefined } as const

/** Returns undefined if there is no listener, so that `observe?.(...)` allocates nothing. */
export function createObserver(options: InstrumentationOptions): Observer | undefined {
  const { logger, onEvent } = options
  if (logger === undefined && onEvent === undefined) return undefined
  const onError = createErrorListener(options)
  const onFailure = (err: unknown) => {
    logger?.error('client-hook-failed', { err })
    onError(err, hookOrigin)
  }
  return (event) => {
    if (logger !== undefined) log(logger, event)
    try {
      const result: unknown = onEvent?.(event)
      if (result instanceof Promise) result.catch(onFailure)
    } catch (error) {
      onFailure(error)
    }
  }
}

/** The result does not throw. A logger receives the same errors as events. */
export function createErrorListener({ logger, onError }: InstrumentationOptions): ErrorListener {
  return (error, origin) => {
    if (onError === undefined) {
      if (logger === undefined) stderrLog.report(error, origin)
      return
    }
    Promise.try(onError, error, origin).catch((err: unknown) => {
      if (logger !== undefined) return logger.error('client-hook-failed', { err })
      stderrLog.report(error, origin)
      if (err !== error) stderrLog.report(err, hookOrigin)
    })
  }
}

function log(logger: Logger, { type, error, ...fields }: ClientEvent & { error?: unknown }): void {
  // Closing a consumer cancels its pending fetch, which is no fault.
  const isCanceled = type === 'request' && NaruError.is(error) && error.code === 'NARU_CLOSED'
  const isFailure = error !== undefined && type !== 'retry' && !isCanceled
  const isWarning = type === 'throttle' || type === 'partitions-lost' || isFailure
  logger[isWarning ? 'warn' : 'debug'](`client-${type}`, { ...fields, err: error })
}
