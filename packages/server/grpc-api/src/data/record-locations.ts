/** Encodes `ProduceResponse.records`, which has a message for every record of the request. */
import type { BatchResult } from './topic-write.ts'
import { writeLong } from './wire-bytes.ts'

const tags = { location: 0x0a, partition: 1 << 3, offset: 2 << 3 } as const
/** The tag and length of a location, and two fields with a tag and up to ten bytes. */
const maxLocationBytes = 2 + 2 * 11

export function encodeLocations(results: readonly BatchResult[], recordCount: number): Buffer {
  // The partition of each record, and the halves of its offset.
  const rows = new Int32Array(3 * recordCount)
  for (const { partition, indexes, outcome } of results) {
    const isWritten = typeof outcome === 'bigint'
    const baseOffset = isWritten ? outcome : -1n
    const high = Number(baseOffset >> 32n)
    let low = Number(BigInt.asUintN(32, baseOffset))
    for (const index of indexes) {
      rows[3 * index] = partition
      rows[3 * index + 1] = low
      rows[3 * index + 2] = low > 0xffff_ffff ? high + 1 : high
      if (isWritten) low++
    }
  }
  const bytes = Buffer.allocUnsafe(recordCount * maxLocationBytes)
  let position = 0
  for (let row = 0; row < rows.length; row += 3) {
    const start = position
    const partition = rows[row] as number
    position = writeLong(bytes, start + 2, tags.partition, partition, partition >> 31)
    position = writeLong(
      bytes,
      position,
      tags.offset,
      rows[row + 1] as number,
      rows[row + 2] as number,
    )
    bytes[start] = tags.location
    bytes[start + 1] = position - start - 2
  }
  return bytes.subarray(0, position)
}
