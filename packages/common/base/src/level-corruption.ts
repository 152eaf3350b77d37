/**
 * LevelDB silently opens a store whose write-ahead log is corrupt in the middle, and drops the data
 * after the corruption. The log files are therefore scanned first: an invalid record followed by a
 * valid batch is corruption, while one at the tail is a torn write.
 *
 * Format: 32 KiB blocks of records, each a masked CRC-32C (4), length (2, little-endian), type (1)
 * and data. Types are 1 FULL, 2 FIRST, 3 MIDDLE and 4 LAST. A block trailer shorter than a header
 * is zero-filled.
 */
import { crc32c } from './crc32c.ts'

const blockBytes = 32_768
const headerBytes = 7
const fullType = 1
const firstType = 2
const lastType = 4

/** How LevelDB reports a table or manifest that was truncated or removed. */
const unreadableFile = /(\.ldb: (Invalid argument|Input\/output error)|: No such file or directory)/

/** Whether LevelDB has failed because of damaged files, so that no retry would help. */
export function isLevelCorruption(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const { code } = error as NodeJS.ErrnoException
  if (code === 'LEVEL_CORRUPTION') return true
  return unreadableFile.test(error.message) || isLevelCorruption(error.cause)
}

/** The part of a batch, or of an edit of the manifest, that lies in one block. */
interface LevelFragment {
  readonly isFirst: boolean
  readonly isLast: boolean
  readonly data: Buffer
}

/** Yields each valid record, and undefined for each position without one. */
export function* scanLevelLog(bytes: Buffer): Generator<LevelFragment | undefined> {
  for (let block = 0; block < bytes.length; block += blockBytes) {
    const end = Math.min(bytes.length, block + blockBytes)
    let position = block
    while (position + headerBytes <= end) {
      const length = bytes.readUInt16LE(position + 4)
      const type = bytes[position + 6] as number
      const next = position + headerBytes + length
      const isRecord =
        type >= fullType &&
        type <= lastType &&
        next <= end &&
        isChecksumValid(bytes, position, next)
      yield isRecord
        ? {
            isFirst: type === fullType || type === firstType,
            isLast: type === fullType || type === lastType,
            data: bytes.subarray(position + headerBytes, next),
          }
        : undefined
      // The length of a corrupt record is unreliable, so resynchronize byte by byte.
      position = isRecord ? next : position + 1
    }
  }
}

function isChecksumValid(bytes: Buffer, position: number, next: number): boolean {
  const checksum = crc32c(bytes.subarray(position + 6, next))
  return bytes.readUInt32LE(position) === maskLevelChecksum(checksum)
}

/** The form in which LevelDB stores a CRC-32C. */
export function maskLevelChecksum(checksum: number): number {
  return (((checksum >>> 15) | (checksum << 17)) + 0xa282ead8) >>> 0
}
