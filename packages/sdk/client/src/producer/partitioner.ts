import { isUint8Array } from 'node:util/types'
import { invalidValue } from '../validation.ts'

/**
 * MurmurHash2 as in Kafka's Java client, so that all clients choose the same partition for a key.
 */
export function murmur2(bytes: Uint8Array, start = 0, end = bytes.length): number {
  const m = 0x5bd1e995
  let h = 0x9747b28c ^ (end - start)
  let index = start
  for (; index + 4 <= end; index += 4) {
    let k =
      (bytes[index] as number) |
      ((bytes[index + 1] as number) << 8) |
      ((bytes[index + 2] as number) << 16) |
      ((bytes[index + 3] as number) << 24)
    k = Math.imul(k, m)
    k ^= k >>> 24
    h = Math.imul(h, m) ^ Math.imul(k, m)
  }
  const remaining = end - index
  if (remaining >= 3) h ^= (bytes[index + 2] as number) << 16
  if (remaining >= 2) h ^= (bytes[index + 1] as number) << 8
  if (remaining >= 1) h = Math.imul(h ^ (bytes[index] as number), m)
  h = Math.imul(h ^ (h >>> 13), m)
  return h ^ (h >>> 15)
}

/**
 * The partition of a serialized key, in `[0, partitions)`, as the Java client chooses it. The
 * default partitioner of librdkafka uses another hash. Throws NARU_INVALID for a string key.
 */
export function partitionForKey(key: Uint8Array, partitions: number): number {
  // `instanceof` is much cheaper, but fails for an array from another realm, as under Jest.
  if (!(key instanceof Uint8Array) && !isUint8Array(key))
    throw invalidValue('key', 'a Buffer or a Uint8Array', typeof key)
  if (!Number.isInteger(partitions) || partitions < 1)
    throw invalidValue('partitions', 'an integer >= 1', partitions)
  return partitionForRange(key, 0, key.length, partitions)
}

/** Like `partitionForKey`, for a key that is a part of `bytes`. Checks nothing. */
export function partitionForRange(
  bytes: Uint8Array,
  start: number,
  end: number,
  partitions: number,
): number {
  return (murmur2(bytes, start, end) & 0x7fffffff) % partitions
}

/**
 * Chooses the partition of a record that names none. Returning undefined selects the default: the
 * hash of the key, or for a record without a key one partition per batch (KIP-480).
 */
export type Partitioner<K, V> = (record: {
  readonly topic: string
  readonly key: K | null
  readonly value: V | null
  readonly keyBytes: Buffer | null
  readonly partitionCount: number
}) => number | undefined
