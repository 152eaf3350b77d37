/**
 * The keys of a `ByteStore`:
 *
 *     m                                    checkpoint
 *     d key                                entry of a key-value store
 *     k page                               its index
 *     s segment d length key time suffix   entry of a window or session store
 *     s segment k page, s segment t page   the segment's indexes by key and by time
 *
 * For a window, `time` is its start and `suffix` a 4-byte sequence number. For a session, they are
 * its end and its 8-byte start. `key time suffix` is the changelog key, as in Kafka Streams.
 */
import { type Binary, int64, readInt32, readInt64, sized } from './binary.ts'

export const checkpointKey = 'm'
/**
 * The reserved changelog key under which a store logs its operator's unfinished work
 * (processor/pending-work.ts). Read as a window or session key, it has the expired time -1.
 */
export const pendingWorkKey = `\xff\xff\xff\xffnaru.pending.work${'\xff'.repeat(16)}`
export const keyValueEnd = 'e'
const segmentPrefixBytes = 9
const keyOffset = segmentPrefixBytes + 5

export const suffixBytes = { window: 4, session: 8 } as const

export interface TimedKey {
  readonly key: Binary
  readonly time: number
  readonly suffix: Binary
}

export const keyValueId = (key: Binary): Binary => `d${key}`
export const keyOfId = (id: Binary): Binary => id.slice(1)
export const segmentPrefix = (segment: number): Binary => `s${int64(segment)}`
export const segmentOfId = (id: Binary): number => readInt64(id, 1)
export const timedChangelogKey = (id: Binary): Binary => id.slice(keyOffset)
export const timeOfId = (id: Binary): number =>
  readInt64(id, keyOffset + readInt32(id, keyOffset - 4))
export const timeIndexKey = ({ key, time, suffix }: TimedKey): Binary => int64(time) + suffix + key

export function timedId(prefix: Binary, key: Binary, time: number, suffix: Binary): Binary {
  // Unlike `+`, `join` yields a flat string, which is faster to hash and to compare.
  return [prefix, 'd', sized(key), int64(time), suffix].join('')
}

export function parseTimedId(id: Binary): TimedKey {
  const end = keyOffset + readInt32(id, keyOffset - 4)
  return { key: id.slice(keyOffset, end), time: readInt64(id, end), suffix: id.slice(end + 8) }
}
