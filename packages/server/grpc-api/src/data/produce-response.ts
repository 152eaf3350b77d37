/** Reports what became of the records of a `ProduceRequest`. */
import { NaruError } from '@naru/client'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { toKafkaError } from '../calls/client-error.ts'
import type { ProduceError, ProduceResponse } from './codec-types.ts'
import { encodeLocations } from './record-locations.ts'
import type { BatchResult } from './topic-write.ts'

export function responseOf(results: readonly BatchResult[]): ProduceResponse {
  const errors = results.flatMap(({ partition, outcome }) =>
    typeof outcome === 'bigint' ? [] : errorOf(partition, outcome),
  )
  return { records: encodeLocations(results, recordCountOf(results)), errors }
}

/** The error that ends the call, if any: the first that a retry could cure, or else the first. */
export function failureOf(results: readonly BatchResult[]): NaruError | undefined {
  const errors = results.map(({ outcome }) => outcome).filter((outcome) => NaruError.is(outcome))
  return errors.find(isTransient) ?? errors[0]
}

/** Adds to the failure of a unary call which of its records were written nevertheless. */
export function partialFailureOf(
  results: readonly BatchResult[],
  failure: NaruError,
  { isIdempotent }: { readonly isIdempotent: boolean },
): KafkaError {
  const written = results.filter(({ outcome }) => typeof outcome === 'bigint')
  const unknown = results.filter(
    ({ outcome }) => NaruError.is(outcome) && outcome.outcome === 'unknown',
  )
  if (results.length === 1 || written.length + unknown.length === 0) return toKafkaError(failure)
  // Clients retry transient errors automatically, which would duplicate the written records.
  const isUnsafe = !isIdempotent && isTransient(failure)
  const error = toKafkaError(isUnsafe ? failure.withUnknownOutcome() : failure)
  const total = recordCountOf(results)
  const partialWrite = { written: bitmapOf(written, total), unknown: bitmapOf(unknown, total) }
  const summary = `Wrote ${recordCountOf(written)} of ${total} records, which the PartialWrite detail lists`
  return error
    .withMessage(`${summary}. ${error.message}`)
    .withDetails({ ...error.details, partialWrite })
}

function errorOf(partition: number, error: NaruError): ProduceError {
  const { name: reason, message } = toKafkaError(error)
  return {
    partition,
    reason,
    message,
    isRetriable: isTransient(error),
    isOutcomeUnknown: error.outcome === 'unknown',
    recordErrors: [...error.recordErrors],
  }
}

/** Kafka calls an unknown partition retriable, but the write has already waited for metadata. */
function isTransient(error: NaruError): boolean {
  const kafka = toKafkaError(error)
  if (isError(kafka, kafkaErrors.BROKER_NOT_AVAILABLE)) return true
  if (isError(kafka, kafkaErrors.OPERATION_NOT_ATTEMPTED)) return true
  return kafka.retriable && !isError(kafka, kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)
}

function recordCountOf(results: readonly BatchResult[]): number {
  return results.reduce((sum, { indexes }) => sum + indexes.length, 0)
}

function bitmapOf(results: readonly BatchResult[], recordCount: number): Buffer {
  const bitmap = Buffer.alloc(Math.ceil(recordCount / 8))
  for (const index of results.flatMap(({ indexes }) => indexes))
    bitmap[index >> 3] = bitmap.readUInt8(index >> 3) | (1 << (index % 8))
  return bitmap
}
