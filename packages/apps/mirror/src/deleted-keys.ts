/**
 * Finds the keys that a copy keeps although its source has deleted them. Compaction removes a
 * tombstone after `delete.retention.ms`, and a mirror that lags for longer never sees it. A link
 * has `forks` only if it copies a migrated topic back to Apache Kafka.
 */
import { hash } from 'node:crypto'
import type { Client, TopicPartition } from '@naru/client'
import { committedIn, offsetOf } from './logs.ts'
import type { Mirror } from './mirror.ts'
import { translatorOf } from './rollback/offset-pages.ts'
import { type DeletedKeys, type Link, partitionKey } from './store.ts'
import { mirrorStateOf } from './sync/topic-configs.ts'

/** Bounds the memory of a comparison. A partition with more keys is read several times. */
const defaultMaxKeys = 2_000_000
/** How often the source is read on, for keys that were rewritten and compacted meanwhile. */
const maxSourceRounds = 3
const isolationLevel = 'read_committed'

export interface KeyedRecord {
  readonly offset: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
}

/** The committed records of a partition, from an offset or else the start, to the current end. */
export type ReadLog = (from?: bigint) => AsyncIterable<KeyedRecord>

export interface KeyComparison {
  readonly source: ReadLog
  readonly copy: ReadLog
  /** The offset in the copy before which retention has deleted the originals. */
  retainedFrom(): Promise<bigint>
  readonly maxKeys?: number
}

export function describeDeletedKeys(
  { count, firstOffset }: DeletedKeys,
  { targetTopic, forks }: Link,
) {
  const keys = count === 1 ? '1 key' : `${count} keys`
  if (forks !== undefined)
    return `Kafka has ${keys} that Naru lacks, the first at offset ${firstOffset}: Naru removed the tombstones before they were copied, or another producer wrote the keys. Promote with --force, and delete them on Kafka`
  return `The copy has ${keys} that the source has deleted, the first at target offset ${firstOffset}: the source removed the tombstones before they were copied. To copy the topic again, run naru topic delete ${targetTopic} on the target`
}

/** Compares a partition of a compacted topic with its copy, which may be in progress. */
export async function deletedKeysOf(
  mirror: Mirror,
  { link, partition }: { readonly link: Link; readonly partition: number },
  signal: AbortSignal,
): Promise<DeletedKeys | undefined> {
  const { target, store } = mirror.context
  // A topic that applications have taken over has keys of its own, and must not be deleted.
  if (!mirror.activeLinks.some(({ topic }) => topic === link.topic)) return undefined
  const isPreserving = mirror.definition.mode === 'preserve'
  if (isPreserving && (await mirrorStateOf(target, link.topic)) !== 'mirroring') return undefined
  const source = await mirror.source()
  const original = { topic: link.topic, partition }
  return findDeletedKeys({
    source: readerOf(source, original, signal),
    copy: readerOf(target, { topic: link.targetTopic, partition }, signal),
    async retainedFrom() {
      const start = await offsetOf(source, original, 'earliest')
      if (isPreserving || start === 0n) return start
      if (link.forks) return translatorOf(mirror.context, { link, partition })(start)
      const { runs = [] } = store.checkpoints.get(partitionKey(link, partition)) ?? {}
      const run = runs.find(([first, , count]) => first + count > start)
      return BigInt(run ? run[1] + Math.max(0, Number(start) - run[0]) : Number.MAX_SAFE_INTEGER)
    },
  })
}

/** Undefined if the source has a record or a tombstone for each live key of the copy. */
export async function findDeletedKeys(logs: KeyComparison): Promise<DeletedKeys | undefined> {
  const deleted = { count: 0, firstOffset: Infinity }
  const slices: Slice[] = [{ modulus: 1, remainder: 0 }]
  for (let slice = slices.pop(); slice !== undefined; slice = slices.pop()) {
    const offsets = await deletedIn(logs, slice, slices)
    const retainedFrom = await logs.retainedFrom()
    for (const offset of offsets.filter((candidate) => candidate >= retainedFrom)) {
      deleted.count++
      deleted.firstOffset = Math.min(deleted.firstOffset, offset)
    }
  }
  return deleted.count === 0 ? undefined : deleted
}

/** The keys whose hash leaves this remainder. */
interface Slice {
  modulus: number
  readonly remainder: number
}

/** The offsets of the deleted keys. Halves the slice into `others` whenever it is too large. */
async function deletedIn(
  { source, copy, maxKeys = defaultMaxKeys }: KeyComparison,
  slice: Slice,
  others: Slice[],
): Promise<IteratorObject<number>> {
  const isInSlice = (id: number) => id % slice.modulus === slice.remainder
  /** The offset of each live key of the copy, by its hash. */
  const live = new Map<number, number>()
  let copyEnd: bigint | undefined
  for await (const { offset, key, value } of copy()) {
    copyEnd = offset + 1n
    if (key === null) continue
    const id = hashOf(key)
    if (value === null) live.delete(id)
    else if (isInSlice(id)) live.set(id, Number(offset))
    if (live.size <= maxKeys) continue
    others.push({ modulus: 2 * slice.modulus, remainder: slice.remainder + slice.modulus })
    slice.modulus *= 2
    for (const other of live.keys()) if (!isInSlice(other)) live.delete(other)
  }
  /** Drops the keys that a log has. Returns where to read on, unless there was no record. */
  const dropKeysOf = async (records: AsyncIterable<KeyedRecord>) => {
    let end: bigint | undefined
    for await (const { offset, key } of records) {
      if (key !== null) live.delete(hashOf(key))
      if (live.size === 0) return undefined
      end = offset + 1n
    }
    return end
  }
  let from: bigint | undefined
  for (let round = 0; round < maxSourceRounds && live.size > 0; round++) {
    from = await dropKeysOf(source(from))
    if (from === undefined) break
  }
  // The mirror may have copied a tombstone meanwhile, which the source has then removed.
  if (live.size > 0) await dropKeysOf(copy(copyEnd))
  return live.values()
}

/** A collision can only hide a deleted key, with a chance of 1 in 2^48 for each other key. */
function hashOf(key: Buffer): number {
  return hash('sha256', key, 'buffer').readUIntBE(0, 6)
}

/** Continues at the log start if retention overtakes the reader. */
function readerOf(client: Client, at: TopicPartition, signal: AbortSignal): ReadLog {
  return async function* (offset) {
    const from = offset ?? (await offsetOf(client, at, 'earliest'))
    const end = await offsetOf(client, at, 'latest', isolationLevel)
    yield* committedIn(client, at, [from, end], signal)
  }
}
