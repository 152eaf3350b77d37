/** Helpers for produced records. */
import type { Record } from '@naru/records'
import type { ProducerRecord } from './record-kind.ts'

/** Returns an error message if the records are invalid. */
export function validateRecords(records: readonly ProducerRecord[]): string | undefined {
  if (records.length === 0) return 'records must not be empty'
  const negative = records.find(({ timestamp = 0n }) => timestamp < 0n)
  return negative ? `Record timestamp must be >= 0, got ${negative.timestamp}` : undefined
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
