/**
 * LevelDB silently opens a store whose write-ahead log is corrupt in the middle, and drops the data
 * after the corruption. The log files are therefore scanned first: an invalid record followed by a
 * valid batch is corruption, while one at the tail is a torn write.
 *
 * Format: 32 KiB blocks of records, each a masked CRC-32C (4), length (2, little-endian), type (1)
 * and data. Types are 1 FULL, 2 FIRST, 3 MIDDLE and 4 LAST. A block trailer shorter than a header
 * is zero-filled.
 */
import { crc32c, type FileSystem } from '@naru/base'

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

/** Whether the write-ahead logs in a LevelDB directory have lost completely written batches. */
export async function isLevelLogCorrupt(
  fileSystem: FileSystem,
  directory: string,
): Promise<boolean> {
  if ((await fileSystem.stat(directory)) === undefined) return false
  const logs = (await fileSystem.list(directory)).filter((name) => /^\d+\.log$/.test(name)).sort()
  let sawInvalid = false
  for (const name of logs) {
    const bytes = await fileSystem.readFile(`${directory}/${name}`)
    for (const isValid of scanBatches(bytes)) {
      if (isValid && sawInvalid) return true
      sawInvalid ||= !isValid
    }
  }
  return false
}

/** Yields true for each valid batch start, and false for each position without a valid record. */
function* scanBatches(bytes: Buffer): Generator<boolean> {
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
      if (!isRecord) yield false
      else if (type === fullType || type === firstType) yield true
      // The length of a corrupt record is unreliable, so resynchronize byte by byte.
      position = isRecord ? next : position + 1
    }
  }
}

function isChecksumValid(bytes: Buffer, position: number, next: number): boolean {
  const checksum = crc32c(bytes.subarray(position + 6, next))
  const masked = (((checksum >>> 15) | (checksum << 17)) + 0xa282ead8) >>> 0
  return bytes.readUInt32LE(position) === masked
}
