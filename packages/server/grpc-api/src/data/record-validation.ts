/** Helpers for produced records. */
import {
  deliverAtHeader,
  expectedDeliveryTime,
  isDeliveryTime,
  maxDeliveryDelayMs,
  type RecordError,
} from '@naru/model'
import { maxRecordErrors, type Record } from '@naru/records'
import type { ProducerRecord } from './record-kind.ts'

/** Bounds the text that is parsed. Any later digit is a fraction, or far beyond the limit. */
const maxTimeLength = 32

/** Returns an error message if the records are invalid. */
export function validateRecords(
  records: readonly ProducerRecord[],
  nowMs: number,
): string | undefined {
  if (records.length === 0) return 'records must not be empty'
  return findInvalidRecords(records, nowMs)[0]?.message
}

/** The first `maxRecordErrors` records that no topic accepts through gRPC. */
export function findInvalidRecords(
  records: readonly ProducerRecord[],
  nowMs: number,
): RecordError[] {
  const errors: RecordError[] = []
  for (let index = 0; index < records.length && errors.length < maxRecordErrors; index++) {
    const message = validateRecord(records[index] as ProducerRecord, nowMs + maxDeliveryDelayMs)
    if (message !== undefined) errors.push({ index, message })
  }
  return errors
}

function validateRecord(
  { timestamp = 0n, headers }: ProducerRecord,
  latestMs: number,
): string | undefined {
  if (timestamp < 0n) return `Record timestamp must be >= 0, got ${timestamp}`
  if (headers.length === 0) return undefined
  const header = headers.findLast(({ key }) => key === deliverAtHeader)
  const timeMs = Number(header?.value?.toString('latin1', 0, maxTimeLength))
  if (timeMs > latestMs)
    return `Header ${deliverAtHeader} must be <= ${latestMs} (in 365 days), got ${timeMs}`
  if (timeMs > 0 && !isDeliveryTime(timeMs))
    return `Header ${deliverAtHeader} must be ${expectedDeliveryTime}, got ${timeMs}`
  return undefined
}

/** Defaults missing timestamps to the current time. */
export function withTimestamps(records: readonly ProducerRecord[], nowMs: number): Record[] {
  const now = BigInt(nowMs)
  return records.map(({ key, value, headers, timestamp = now }) => {
    return { key, value, headers, timestamp }
  })
}

/** The total size of the key, value and headers, in bytes. */
export function sizeOf({ key, value, headers }: Omit<Record, 'timestamp'>): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0)
  return bytes
}
