/**
 * Transfers producer state from a leader to a follower of a tiered partition.
 *
 * A new follower copies only the leader's local log, not the older records in the object store. It
 * cannot derive the producers' sequence numbers from those records, and as a leader would not
 * recognize their retries. It therefore asks for the producer state at the start of the local log,
 * and for the epoch of the preceding record. See rule T5 in docs/internals/TIERED-STORAGE.md.
 */
import { runSliced } from '@naru/async'
import { DecodeError, type TimeSlicer } from '@naru/base'
import { type Log, readSnapshots } from '@naru/log'
import type { NodeId, TopicId } from '@naru/model'
import { decodeProducerSnapshot, encodeProducerSnapshot, ProducerState } from '@naru/partition'
import { bytes, int32, int64, struct, tagged, uuid } from '@naru/protocol'
import { batchesOf, decodeMarker, isControl, readBatchHeader } from '@naru/records'
import type { StartState } from '@naru/replication'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import { storageError } from '../storage-error.ts'

/** A snapshot may exceed the size of a message, so it is sent in parts. */
const producerSnapshot = defineOperation({
  name: 'producerSnapshot',
  request: struct({
    topicId: uuid,
    partition: int32,
    leaderEpoch: int32,
    offset: int64,
    /** Where the part starts. */
    position: tagged(0, 0, int32, -1),
  }),
  response: struct({
    /** Empty if the broker does not lead in that epoch, or no longer has the offset. */
    snapshot: bytes,
    lastEpoch: tagged(0, 0, int32, -1),
    totalBytes: tagged(1, 0, int32, -1),
    /** Differs if the leader has rebuilt the snapshot since an earlier part. */
    version: tagged(2, 0, int32, -1),
  }),
  timeoutMs: 10_000,
})

const unavailable = { snapshot: Buffer.alloc(0), lastEpoch: -1, totalBytes: -1, version: -1 }
const readBytes = 1 << 20
export const maxPartBytes = 8 << 20

export interface ProducerSnapshotRequest {
  readonly topicId: TopicId
  readonly partition: number
  readonly leaderEpoch: number
  readonly offset: bigint
}

interface Leader {
  readonly log: Log
  readonly core: { readonly leaderEpoch: number }
}

/** Resolves with undefined if the leader cannot provide the snapshot now. */
export async function fetchProducerSnapshot(
  operations: BrokerOperations,
  leader: NodeId,
  request: ProducerSnapshotRequest,
): Promise<StartState | undefined> {
  const fetchPart = (position: number) =>
    operations.call(leader, producerSnapshot, { ...request, position })
  const first = await fetchPart(0)
  if (!first?.snapshot.length) return undefined
  const producers = Buffer.allocUnsafe(first.totalBytes)
  for (let position = first.snapshot.copy(producers); position < producers.length;) {
    const part = await fetchPart(position)
    if (!part?.snapshot.length || part.version !== first.version) return undefined
    position += part.snapshot.copy(producers, position)
  }
  return { producers, lastEpoch: first.lastEpoch }
}

interface ServedSnapshot {
  readonly offset: bigint
  readonly version: number
  readonly chunks: Promise<Buffer[] | undefined>
}

export function serveProducerSnapshots(
  operations: BrokerOperations,
  slicer: TimeSlicer,
  leaderOf: (topicId: TopicId, partition: number) => Leader | undefined,
): void {
  // Building a snapshot may take longer than the request's timeout, so it is kept for the retry.
  const latest = new WeakMap<Leader, ServedSnapshot>()
  let nextVersion = 0
  operations.register(producerSnapshot, async (request) => {
    const { topicId, partition, leaderEpoch, offset, position } = request
    const leader = leaderOf(topicId, partition)
    if (leader?.core.leaderEpoch !== leaderEpoch) return unavailable
    const lastEpoch = leader.log.derived?.epochOf(offset - 1n) ?? -1
    let served = latest.get(leader)
    if (served?.offset !== offset) {
      served = { offset, version: nextVersion++, chunks: snapshotAt(leader.log, offset, slicer) }
      latest.set(leader, served)
    }
    const chunks = await served.chunks
    if (chunks === undefined) latest.delete(leader)
    if (chunks === undefined || leaderOf(topicId, partition) !== leader) return unavailable
    const totalBytes = chunks.reduce((sum, { length }) => sum + length, 0)
    const snapshot = partAt(chunks, position)
    return { snapshot, lastEpoch, totalBytes, version: served.version }
  })
}

function partAt(chunks: readonly Buffer[], position: number): Buffer {
  let start = position
  const parts = chunks.map((chunk) => {
    const part = chunk.subarray(Math.max(0, start), Math.max(0, start + maxPartBytes))
    start -= chunk.length
    return part
  })
  return Buffer.concat(parts)
}

/**
 * Encodes the producer state after the batches that end at or below `offset`. Usually a stored
 * snapshot has exactly that offset, and nothing needs to be replayed.
 */
async function snapshotAt(log: Log, offset: bigint, slicer: TimeSlicer) {
  const target = { producers: new ProducerState(), slicer }
  try {
    const isComplete = await replay(
      log,
      target,
      await restoreProducers(log, target, offset),
      offset,
    )
    // Snapshots are deleted with their segments, but only after the start offset has advanced.
    if (!isComplete || offset < log.logStartOffset) return undefined
    return await runSliced(encodeProducerSnapshot(target.producers.entries()), slicer)
  } catch (error) {
    storageError(error)
    return undefined
  }
}

interface Target {
  readonly producers: ProducerState
  readonly slicer: TimeSlicer
}

/** Restores the latest valid snapshot at or below `offset`, and returns where replay begins. */
export async function restoreProducers(
  log: Log,
  { producers, slicer }: Pick<Target, 'producers'> & Partial<Target>,
  offset: bigint,
): Promise<bigint> {
  for await (const snapshot of readSnapshots(log, offset)) {
    try {
      const { entries } = await runSliced(decodeProducerSnapshot(snapshot.producers), slicer)
      await runSliced(producers.restore(entries), slicer)
      return snapshot.offset
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
    }
  }
  return log.segments[0]?.baseOffset ?? offset
}

async function replay(log: Log, { producers, slicer }: Target, from: bigint, upTo: bigint) {
  for (let offset = from; offset < upTo;) {
    if (slicer.shouldYield()) await slicer.yield()
    const request = { offset, upTo, maxBytes: readBytes, minOneBatch: true }
    const batches = await log.read({ ...request, ignoreStartOffset: true })
    if (batches.length === 0) return false
    for (const batch of batchesOf(batches)) {
      const header = readBatchHeader(batch)
      offset = header.lastOffset + 1n
      if (offset > upTo) break
      const marker = isControl(header.attributes) ? decodeMarker(batch, header) : undefined
      if (marker !== undefined) producers.appendMarker(header, marker)
      else if (!isControl(header.attributes)) producers.append(header)
    }
  }
  return true
}
