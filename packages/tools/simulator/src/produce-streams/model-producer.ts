/**
 * The rules by which the Python and Go libraries write to one topic, from "Resuming after a
 * failure" and "Invalid records" in docs/reference/GRPC.md. It performs no I/O.
 *
 * A request is *in doubt* once an attempt may have stored records without saying so. After such a
 * request is rejected, its valid records are sent as *replacements* under its key.
 */
import type {
  PlainProduceRequest as ProduceRequest,
  PlainProduceResponse as ProduceResponse,
} from '@naru/grpc-api/testing'

type ProduceError = ProduceResponse['errors'][number]

export interface Entry {
  readonly record: ProduceRequest['records'][number]
  outcome?: { readonly partition: number; readonly offset: bigint } | Failure
}

export interface Failure {
  readonly reason: string
  readonly isUnknown: boolean
  readonly isReplacement: boolean
}

/** The parts of a rejected batch that are in doubt together. At most one has its key. */
interface Doubt {
  readonly key: string
  isResolved: boolean
}

interface Batch {
  readonly partition: number | undefined
  readonly entries: readonly Entry[]
  doubt?: Doubt | undefined
  /** Fixed by the first attempt. */
  request?: ProduceRequest
  isInDoubt?: boolean
}

const maxInFlight = 16
const contentErrors = new Set([
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
])

export class ModelProducer {
  readonly #topic: string
  /** The batches without an outcome, in order. */
  readonly #backlog: Batch[] = []
  /** The batches of the current stream that have no response. */
  #inFlight: Batch[] = []
  /** Whether a response of the current stream had errors. */
  #hasFailed = false
  #keyCount = 0

  constructor(topic: string) {
    this.#topic = topic
  }

  get backlog(): number {
    return this.#backlog.length
  }

  get inFlight(): number {
    return this.#inFlight.length
  }

  add(partition: number | undefined, entries: readonly Entry[]): void {
    this.#backlog.push({ partition, entries })
  }

  /** The next request for the current stream, if one may be sent now. */
  next(): ProduceRequest | undefined {
    if (this.#hasFailed || this.#inFlight.length >= maxInFlight) return undefined
    // The key of the next part depends on what becomes of a replacement.
    if (this.#inFlight.at(-1)?.request?.isReplacement) return undefined
    const batch = this.#backlog[this.#inFlight.length]
    if (batch === undefined) return undefined
    this.#inFlight.push(batch)
    batch.request ??= this.#requestOf(batch)
    return batch.request
  }

  onResponse({ records, errors }: ProduceResponse): void {
    const batch = this.#inFlight.shift() as Batch
    for (const [index, entry] of batch.entries.entries()) {
      const record = records[index] as (typeof records)[number]
      if (record.offset >= 0n) entry.outcome ??= record
    }
    if (errors.length > 0) this.#hasFailed = true
    else if (batch.doubt !== undefined) batch.doubt.isResolved = true
    batch.isInDoubt ||= errors.some(({ isOutcomeUnknown }) => isOutcomeUnknown)
    if (errors.some(({ isRetriable }) => isRetriable)) return
    const parts = errors.flatMap((error) => this.#split(batch, error, records))
    this.#backlog.splice(this.#backlog.indexOf(batch), 1, ...parts)
  }

  /**
   * The stream has ended or was given up. A request without a response is in doubt, unless the
   * broker has ended the stream for a rejection, and so has responded to all that it had started.
   */
  onEnd({ isPermanent }: { readonly isPermanent: boolean }): void {
    if (!(this.#hasFailed && isPermanent))
      for (const batch of this.#inFlight) batch.isInDoubt = true
    this.#inFlight = []
    this.#hasFailed = false
  }

  /** Fails the records that are to blame for a rejection, and returns the parts to send instead. */
  #split(batch: Batch, error: ProduceError, records: ProduceResponse['records']): Batch[] {
    const { partition, reason, recordErrors } = error
    const { idempotencyKey: key, isReplacement } = batch.request as ProduceRequest
    const ownDoubt = batch.isInDoubt ? { key, isResolved: false } : undefined
    const doubt = isReplacement ? batch.doubt : ownDoubt
    const fail = (entry: Entry) => {
      entry.outcome ??= { reason, isUnknown: doubt !== undefined, isReplacement }
    }
    const rejected = batch.entries.filter(
      (entry, index) => records[index]?.partition === partition && entry.outcome === undefined,
    )
    for (const { index } of recordErrors) fail(batch.entries[index] as Entry)
    const rest = rejected.filter(({ outcome }) => outcome === undefined)
    const half = rest.length >> 1
    let parts: Entry[][] = []
    if (rest.length < rejected.length) parts = rest.length > 0 ? [rest] : []
    else if (half > 0 && contentErrors.has(reason)) parts = [rest.slice(0, half), rest.slice(half)]
    else rest.forEach(fail)
    return parts.map((entries) => ({ partition, entries, doubt }))
  }

  #requestOf({ partition, entries, doubt }: Batch): ProduceRequest {
    const isReplacement = doubt !== undefined && !doubt.isResolved
    const idempotencyKey = isReplacement ? doubt.key : `key-${this.#keyCount++}`
    const records = entries.map(({ record }) => record)
    const options = { acks: 0, compression: 0, idempotencyKey, isReplacement }
    return { topic: this.#topic, partition, records, ...options }
  }
}
