/** The checks of produced records that do not depend on their topic. */
import {
  deliverAtHeader,
  expectedDeliveryTime,
  isDeliveryTime,
  maxDeliveryDelayMs,
  type RecordError,
} from '@naru/model'
import { maxRecordErrors, type RecordHeader, type RecordRanges } from '@naru/records'

/** Bounds the text that is parsed. Any later digit is a fraction, or far beyond the limit. */
const maxTimeLength = 32

type Records = Pick<RecordRanges, 'headers' | 'timestamps'>

/** Returns an error message if the records are invalid. */
export function validateRecords(records: Records, nowMs: number): string | undefined {
  if (records.timestamps.length === 0) return 'records must not be empty'
  return findInvalidRecords(records, records.timestamps.keys(), nowMs)[0]?.message
}

/** The first `maxRecordErrors` records that no topic accepts, with their positions in `indexes`. */
export function findInvalidRecords(
  { headers, timestamps }: Records,
  indexes: Iterable<number>,
  nowMs: number,
): RecordError[] {
  const errors: RecordError[] = []
  const latestMs = nowMs + maxDeliveryDelayMs
  let position = 0
  for (const index of indexes) {
    const message = validateRecord(timestamps[index], headers[index] ?? [], latestMs)
    if (message !== undefined) errors.push({ index: position, message })
    if (errors.length === maxRecordErrors) break
    position++
  }
  return errors
}

function validateRecord(
  timestamp: bigint | undefined,
  headers: readonly RecordHeader[],
  latestMs: number,
): string | undefined {
  if (timestamp !== undefined && timestamp < 0n)
    return `Record timestamp must be >= 0, got ${timestamp}`
  if (headers.length === 0) return undefined
  const header = headers.findLast(({ key }) => key === deliverAtHeader)
  const timeMs = Number(header?.value?.toString('latin1', 0, maxTimeLength))
  if (timeMs > latestMs)
    return `Header ${deliverAtHeader} must be <= ${latestMs} (in 365 days), got ${timeMs}`
  if (timeMs > 0 && !isDeliveryTime(timeMs))
    return `Header ${deliverAtHeader} must be ${expectedDeliveryTime}, got ${timeMs}`
  return undefined
}
