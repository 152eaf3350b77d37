/**
 * Limits concurrent streams and divides a buffer budget between them (records fetched but unsent,
 * or received but unwritten). The more streams are open, the smaller the share of the next one.
 */
import { isError, kafkaErrors, type Result } from '@naru/model'

export interface StreamQuotaLimits {
  /** Maximum number of concurrent streams. */
  readonly maxStreams: number
  readonly totalBytes: number
  /** Maximum share of one stream. */
  readonly maxBytes: number
}

const retryAfterMs = 1_000

export class StreamQuota {
  readonly #limits: StreamQuotaLimits
  #streams = 0

  constructor(limits: StreamQuotaLimits) {
    this.#limits = limits
  }

  /** Runs `handler` with the number of bytes that it may buffer. */
  async run<T>(handler: (bytes: number) => Promise<T>): Promise<Result<T>> {
    const bytes = this.#admit()
    if (isError(bytes)) return bytes
    try {
      return await handler(bytes)
    } finally {
      this.#streams--
    }
  }

  /** Like {@link run}, for a server stream. */
  async *runStream<T>(read: (bytes: number) => AsyncGenerator<T>): AsyncGenerator<Result<T>> {
    const bytes = this.#admit()
    if (isError(bytes)) return yield bytes
    try {
      yield* read(bytes)
    } finally {
      this.#streams--
    }
  }

  #admit(): Result<number> {
    const { maxStreams, totalBytes, maxBytes } = this.#limits
    if (this.#streams >= maxStreams) {
      const message = `The broker is at its limit of ${maxStreams} concurrent streams of this type (naru.grpc.max.streams); retry on another broker`
      const error = kafkaErrors.THROTTLING_QUOTA_EXCEEDED
      return error.withMessage(message).withDetails({ retryAfterMs })
    }
    this.#streams++
    return Math.min(maxBytes, Math.floor(totalBytes / this.#streams))
  }
}
