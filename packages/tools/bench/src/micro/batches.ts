import { randomBytes } from 'node:crypto'
import { encodeBatch } from '@naru/records'

export const recordsPerBatch = 16
const recordBytes = 1_024

/** A 16 KB batch, the producer's default `batch.size`. */
export function newBatch(): Buffer {
  const timestamp = BigInt(Date.now())
  const records = Array.from({ length: recordsPerBatch }, () => {
    return { key: null, value: randomBytes(recordBytes), headers: [], timestamp }
  })
  return encodeBatch(records)
}
