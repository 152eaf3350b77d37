import { crc32 } from 'node:zlib'
import type { SourcePosition } from '@naru/connect-api'

/** How many bytes before a position must be unchanged for the file to count as the same. */
export const maxCheckedBytes = 64 << 10

/** A position in a file, and the CRC-32 of the checked bytes before it. */
export type Place = { readonly position: number; readonly checksum: number | undefined }

export const startOfFile: Place = { position: 0, checksum: crc32('') }

/** The offsets of Kafka's FileStreamSource have neither an inode nor a checksum. */
export function resumePlace(stored: SourcePosition | undefined, inode: bigint): Place {
  if (stored === undefined || String(stored['inode'] ?? inode) !== String(inode)) return startOfFile
  const checksum = stored['checksum'] ?? undefined
  return {
    position: Number(stored['position'] ?? 0),
    checksum: checksum === undefined ? undefined : Number(checksum),
  }
}

/** The checksum of the place at which `bytes` end. */
export function checksumOf(bytes: Buffer): number {
  return crc32(bytes.subarray(-maxCheckedBytes))
}

/**
 * Whether a place is still where it was, given the checked bytes that the file has now. Without a
 * checksum, it can only be required to follow a line.
 */
export function isIntact({ position, checksum }: Place, before: Buffer): boolean {
  if (before.length < Math.min(position, maxCheckedBytes)) return false
  if (checksum !== undefined) return checksumOf(before) === checksum
  return position === 0 || before.at(-1) === 0x0a || before.at(-1) === 0x0d
}
