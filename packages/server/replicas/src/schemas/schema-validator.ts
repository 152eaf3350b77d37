/** Checks the schema ids of a batch before it is appended (docs/guides/SCHEMA-REGISTRY.md). */
import { isError, type KafkaError, kafkaErrors, type RecordError } from '@naru/model'
import { hasSequence } from '@naru/partition'
import { type BatchHeader, maxRecordErrors } from '@naru/records'
import {
  indexesOf,
  type SchemaIds,
  type SchemaUse,
  type SubjectRule,
} from '@naru/schema-validation'
import {
  type SchemaLookupOptions,
  SchemaLookups,
  unavailable,
  type Verdict,
} from './schema-lookups.ts'

export interface SchemaValidatorOptions extends SchemaLookupOptions {
  readonly observer: SchemaLookupOptions['observer'] & { onBatch(result: Verdict['result']): void }
}

/** The partition to which a batch is written. One object for as long as the replica exists. */
export interface ValidatedPartition {
  readonly topic: string
  readonly state: {
    readonly producers: { check(header: BatchHeader): KafkaError | { kind: string } }
  }
}

export interface ValidatedBatch {
  readonly header: BatchHeader
  readonly schemaIds: SchemaIds
  /** The monotonic time of its arrival, if it has waited since. */
  readonly queuedMs: number | undefined
  /** False for acks=0. Such a batch would be lost if it were rejected to keep the order. */
  readonly canRetry: boolean
}

/** A batch is rejected as a whole, so further lookups would only lengthen its list of errors. */
const maxInvalidIds = 10
const slow = unavailable('the schema registry has not responded in time')

export class SchemaValidator {
  readonly #options: SchemaValidatorOptions
  readonly #lookups: SchemaLookups
  /** When a lookup last failed for a batch without sequence numbers. */
  readonly #failedMs = new WeakMap<ValidatedPartition, number>()

  constructor(options: SchemaValidatorOptions) {
    this.#options = options
    this.#lookups = new SchemaLookups(options)
  }

  /**
   * Returns the error of the batch, if any. The result is a promise only if an id is not cached;
   * the caller must then hold back the partition's later batches until it resolves.
   */
  validate(
    partition: ValidatedPartition,
    batch: ValidatedBatch,
  ): KafkaError | undefined | Promise<KafkaError | undefined> {
    const { header, schemaIds, queuedMs } = batch
    const { clock, maxWaitMs } = this.#options
    const nowMs = clock.monotonic()
    if (this.#wouldOvertake(partition, batch))
      return this.#finish('unavailable', retriable('an earlier batch must be sent again first'))
    const missing = schemaIds.uses.filter(
      (use) => !this.#lookups.isAccepted(ruleOf(partition, use), use.id, nowMs),
    )
    if (missing.length === 0 && schemaIds.malformed.length === 0) return this.#finish('accepted')
    // A retry of a batch that is in the log must not be reported as rejected.
    const sequence = partition.state.producers.check(header)
    if (!isError(sequence) && sequence.kind === 'duplicate') return undefined
    if (missing.length === 0) return this.#finish('invalid', invalid(schemaIds.malformed))
    return this.#lookUpAll(partition, batch, missing, (queuedMs ?? nowMs) + maxWaitMs)
  }

  /**
   * Without sequence numbers, any batch that was queued when another failed may be of the same
   * producer. `RejectedBatches` keeps the order of those that have them.
   */
  #wouldOvertake(partition: ValidatedPartition, batch: ValidatedBatch): boolean {
    const { header, queuedMs, canRetry } = batch
    if (!canRetry || queuedMs === undefined || hasSequence(header)) return false
    return queuedMs <= (this.#failedMs.get(partition) ?? Number.NEGATIVE_INFINITY)
  }

  async #lookUpAll(
    partition: ValidatedPartition,
    { header, schemaIds }: ValidatedBatch,
    missing: readonly SchemaUse[],
    deadlineMs: number,
  ): Promise<KafkaError | undefined> {
    const { clock } = this.#options
    const { promise: timeout, resolve } = Promise.withResolvers<Verdict>()
    const timer = clock.setTimer(Math.max(0, deadlineMs - clock.monotonic()), () => resolve(slow))
    const errors = [schemaIds.malformed]
    let failure: string | undefined
    for (const use of missing) {
      const lookup = this.#lookups.lookUp(ruleOf(partition, use), use.id)
      // During an outage, waiting would delay the other topics of the request and its connection.
      const verdict = this.#lookups.failure ?? (await Promise.race([lookup, timeout]))
      if (verdict.result === 'accepted') continue
      const { message } = verdict
      if (verdict.result === 'invalid')
        errors.push(indexesOf(use).map((index) => ({ index, message })))
      else failure = message
      if (failure !== undefined || errors.length > maxInvalidIds) break
    }
    timer.cancel()
    const records = errors.flat()
    if (records.length > 0) return this.#finish('invalid', invalid(records))
    if (failure === undefined) return this.#finish('accepted')
    if (!hasSequence(header)) this.#failedMs.set(partition, clock.monotonic())
    return this.#finish('unavailable', retriable(failure))
  }

  #finish(result: Verdict['result'], error?: KafkaError): KafkaError | undefined {
    this.#options.observer.onBatch(result)
    return error
  }
}

function ruleOf({ topic }: ValidatedPartition, { part, strategy }: SchemaUse): SubjectRule {
  return { topic, part, strategy }
}

/** Every client retries this error, and knows that the batch was not written. */
export function retriable(reason: string): KafkaError {
  return kafkaErrors.NOT_ENOUGH_REPLICAS.withMessage(`Cannot validate schema ids: ${reason}`)
}

/** Reports each record once, in order. */
function invalid(errors: readonly RecordError[]): KafkaError {
  const records = errors
    .toSorted((a, b) => a.index - b.index)
    .filter(({ index }, position, sorted) => index !== sorted[position - 1]?.index)
    .slice(0, maxRecordErrors)
  const { message } = records[0] as RecordError
  return kafkaErrors.INVALID_RECORD.withMessage(message).withDetails({ records })
}
