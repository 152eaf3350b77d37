import { randomBytes } from 'node:crypto'
import { copyBytes, type Random } from '@naru/base'

const poolBytes = 4_096
let pool = Buffer.alloc(0)
let position = 0

/**
 * Buffered cryptographic randomness: generating a few bytes costs as much as generating thousands.
 */
export const systemRandom: Random = {
  uint32: () => nextBytes(4).readUInt32LE(0),
  bytes: (length) => copyBytes(nextBytes(length)),
}

/** Never returns the same range of the pool twice. */
function nextBytes(length: number): Buffer {
  if (position + length > pool.length) {
    pool = randomBytes(Math.max(length, poolBytes))
    position = 0
  }
  const bytes = pool.subarray(position, position + length)
  position += length
  return bytes
}
