/**
 * Limits concurrent streams and divides a buffer budget between them (records fetched but unsent,
 * or received but unwritten). The more streams are open, the smaller the share of the next one.
 */
import { kafkaErrors } from '@naru/model'
import { Rejection } from '../calls/rejection.ts'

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
  async run<T>(handler: (bytes: number) => Promise<T>): Promise<T | Rejection> {
    const bytes = this.#admit()
    if (bytes instanceof Rejection) return bytes
    try {
      return await handler(bytes)
    } finally {
      this.#streams--
    }
  }

  /** Like {@link run}, for a server stream. */
  async *runStream<T>(read: (bytes: number) => AsyncGenerator<T>): AsyncGenerator<T | Rejection> {
    const bytes = this.#admit()
    if (bytes instanceof Rejection) return yield bytes
    try {
      yield* read(bytes)
    } finally {
      this.#streams--
    }
  }

  #admit(): number | Rejection {
    const { maxStreams, totalBytes, maxBytes } = this.#limits
    if (this.#streams >= maxStreams) {
      const message = `The broker is at its limit of ${maxStreams} concurrent streams of this type (naru.grpc.max.streams); retry on another broker`
      const error = kafkaErrors.THROTTLING_QUOTA_EXCEEDED
      return new Rejection({ error, message, retryAfterMs })
    }
    this.#streams++
    return Math.min(maxBytes, Math.floor(totalBytes / this.#streams))
  }
}
