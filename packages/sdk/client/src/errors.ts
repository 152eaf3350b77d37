import type { Address } from '@naru/base'
import {
  isError,
  type KafkaError,
  kafkaErrorByCode,
  kafkaErrors,
  type NaruErrorName,
  naruErrors,
} from '@naru/model'

/**
 * The kind of a `NaruError`:
 * - `NARU_INVALID`: an argument or option is invalid, or the call is not allowed in this state;
 * - `NARU_UNREACHABLE`: a broker cannot be reached, or its connection was lost;
 * - `NARU_NOT_KAFKA`: the server speaks another protocol;
 * - `NARU_AUTHENTICATION`: TLS or the login failed;
 * - `NARU_TIMEOUT`: no response arrived in time;
 * - `NARU_CLOSED`: the client, producer, consumer or transaction has ended;
 * - `NARU_UNSUPPORTED`: the broker lacks the API, or has no gRPC listener;
 * - `NARU_BROKER`: the broker rejected the request with the error `kafka`;
 * - `NARU_OVERLOADED`: the producer's buffer is full.
 */
export type NaruErrorCode =
  | 'NARU_INVALID'
  | 'NARU_UNREACHABLE'
  | 'NARU_NOT_KAFKA'
  | 'NARU_AUTHENTICATION'
  | 'NARU_TIMEOUT'
  | 'NARU_CLOSED'
  | 'NARU_UNSUPPORTED'
  | 'NARU_BROKER'
  | 'NARU_OVERLOADED'

/**
 * Thrown by every failed call. Match on `code`, and on `kafka` for broker errors.
 *
 * @example
 * ```ts
 * import { connect, NaruError } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * try {
 *   await client.admin.createTopic('orders')
 * } catch (error) {
 *   if (!NaruError.is(error) || error.kafka?.name !== 'TOPIC_ALREADY_EXISTS') throw error
 * }
 * ```
 */
export class NaruError extends Error {
  override readonly name = 'NaruError'
  /** The kind of failure. */
  readonly code: NaruErrorCode
  /** The Kafka error that the broker returned, if any. */
  readonly kafka: KafkaError | undefined
  /**
   * An entry of docs/reference/ERRORS.md, more specific than `code`. Undefined for broker errors.
   */
  readonly reason: NaruErrorName | undefined
  /** The broker to which the request was sent. */
  readonly address: Address | undefined
  /** Whether the operation took effect. */
  readonly outcome: 'applied' | 'not-applied' | 'unknown'
  /** A suggested remedy, if one is known. */
  readonly hint: string | undefined

  constructor(
    code: NaruErrorCode,
    message: string,
    options: {
      kafka?: KafkaError | undefined
      reason?: NaruErrorName | undefined
      address?: Address | undefined
      outcome?: NaruError['outcome']
      hint?: string | undefined
      cause?: unknown
    } = {},
  ) {
    super(message, { cause: options.cause })
    this.code = code
    this.kafka = options.kafka
    this.reason = options.reason
    this.address = options.address
    this.outcome = options.outcome ?? 'not-applied'
    this.hint = options.hint ?? (options.reason && naruErrors[options.reason].remedy)
  }

  /** Whether a retry may succeed. */
  get isRetriable(): boolean {
    if (this.kafka !== undefined) return this.kafka.retriable
    return this.code === 'NARU_UNREACHABLE' || this.code === 'NARU_TIMEOUT'
  }

  /**
   * The records for which the broker rejected a write (KIP-467), such as those without a valid
   * schema id. `index` is the position in a `sendBatch`, and 0 for any other send. The list may be
   * incomplete. It is empty if the write failed for another reason, or for another send's record.
   */
  get recordErrors(): readonly { readonly index: number; readonly message: string }[] {
    return this.kafka?.details.records ?? []
  }

  /** Returns a copy of this error with the outcome `unknown`. */
  withUnknownOutcome(): NaruError {
    const { kafka, reason, address, hint } = this
    const options = { kafka, reason, address, hint, outcome: 'unknown', cause: this } as const
    return new NaruError(this.code, this.message, options)
  }

  /** Whether `error` is a `NaruError`, and has `code` if one is given. */
  static is(error: unknown, code?: NaruErrorCode): error is NaruError {
    return error instanceof NaruError && (code === undefined || error.code === code)
  }
}

/** Whether `error` is a `NaruError` with one of these Kafka errors. */
export function hasKafkaError(error: unknown, ...expected: readonly KafkaError[]): boolean {
  return NaruError.is(error) && expected.some((entry) => isError(error.kafka, entry))
}

/** Whether `error` ends when the brokers are available again. A missing topic is no outage. */
export function isOutage(error: unknown): boolean {
  const isMissing = hasKafkaError(error, kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)
  return NaruError.is(error) && error.isRetriable && !isMissing
}

export function closedError(subject: 'client' | 'producer' | 'consumer' | 'queue'): NaruError {
  return new NaruError('NARU_CLOSED', `The ${subject} is closed`)
}

/** Errors after which the broker may still have applied the request. */
const indeterminateErrors: readonly KafkaError[] = [
  kafkaErrors.REQUEST_TIMED_OUT,
  kafkaErrors.NETWORK_EXCEPTION,
  kafkaErrors.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
]

/** Optional context for a broker error. `message` replaces the generic description. */
interface ErrorDetails {
  readonly message?: string | null | undefined
  readonly address?: Address
  readonly hint?: string
}

/** Throws the `brokerError` of a Kafka error code, unless the code is 0. */
export function checkErrorCode(
  errorCode: number,
  operation: string,
  details: ErrorDetails = {},
): void {
  if (errorCode !== 0) throw brokerError(kafkaErrorByCode(errorCode), operation, details)
}

/**
 * Returns a NARU_BROKER error, "Cannot <operation>: ...". Its outcome is `unknown` if the broker
 * may still have applied the request, as after REQUEST_TIMED_OUT.
 */
export function brokerError(
  kafka: KafkaError,
  operation: string,
  { message, ...details }: ErrorDetails = {},
): NaruError {
  const reason = message ?? kafka.message
  const [prefix, suffix] = [`Cannot ${operation}: `, ` (${kafka.name}, ${kafka.code})`]
  // The gRPC API sends messages that already have this form.
  const isComplete = reason.startsWith(prefix) && reason.endsWith(suffix)
  const text = isComplete ? reason : `${prefix}${reason}${suffix}`
  const outcome = indeterminateErrors.some((expected) => isError(kafka, expected))
    ? 'unknown'
    : 'not-applied'
  return new NaruError('NARU_BROKER', text, { kafka, outcome, ...details })
}
