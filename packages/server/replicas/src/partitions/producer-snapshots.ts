/**
 * Rule T5: a replica of a tiered partition starts at its leader's local log start offset, and
 * obtains the producer state at that offset, and the preceding record's epoch, from the leader.
 */
import { DecodeError } from '@naru/base'
import { type Log, readSnapshots } from '@naru/log'
import type { NodeId, TopicId } from '@naru/model'
import { decodeProducerSnapshot, encodeProducerSnapshot, ProducerState } from '@naru/partition'
import { bytes, int32, int64, struct, tagged, uuid } from '@naru/protocol'
import { batchesOf, decodeMarker, isControl, readBatchHeader } from '@naru/records'
import type { StartState } from '@naru/replication'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import { storageError } from '../storage-error.ts'

const producerSnapshot = defineOperation({
  name: 'producerSnapshot',
  request: struct({ topicId: uuid, partition: int32, leaderEpoch: int32, offset: int64 }),
  /** Empty if the broker does not lead in that epoch, or no longer has the offset. */
  response: struct({ snapshot: bytes, lastEpoch: tagged(0, 0, int32, -1) }),
  timeoutMs: 10_000,
})

const unavailable: Buffer = Buffer.alloc(0)
const readBytes = 1 << 20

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
  const response = await operations.call(leader, producerSnapshot, request)
  if (!response?.snapshot.length) return undefined
  return { producers: response.snapshot, lastEpoch: response.lastEpoch }
}

export function serveProducerSnapshots(
  operations: BrokerOperations,
  leaderOf: (topicId: TopicId, partition: number) => Leader | undefined,
): void {
  // A replay may outlast a request, so a retry must find its result.
  const latest = new WeakMap<Leader, { offset: bigint; snapshot: Promise<Buffer> }>()
  operations.register(producerSnapshot, async ({ topicId, partition, leaderEpoch, offset }) => {
    const leader = leaderOf(topicId, partition)
    if (leader?.core.leaderEpoch !== leaderEpoch) return { snapshot: unavailable, lastEpoch: -1 }
    const lastEpoch = leader.log.derived?.epochOf(offset - 1n) ?? -1
    let entry = latest.get(leader)
    if (entry?.offset !== offset) {
      entry = { offset, snapshot: snapshotAt(leader.log, offset) }
      latest.set(leader, entry)
    }
    const snapshot = await entry.snapshot
    if (snapshot === unavailable) latest.delete(leader)
    return { snapshot: leaderOf(topicId, partition) === leader ? snapshot : unavailable, lastEpoch }
  })
}

/** The state after the batches that end at or below `offset`. Usually a snapshot is exact. */
async function snapshotAt(log: Log, offset: bigint): Promise<Buffer> {
  const producers = new ProducerState()
  try {
    const isComplete = await replay(log, producers, await restore(log, producers, offset), offset)
    // Snapshots are deleted with their segments, but only after the start offset has advanced.
    if (!isComplete || offset < log.logStartOffset) return unavailable
    return encodeProducerSnapshot(producers.entries())
  } catch (error) {
    storageError(error)
    return unavailable
  }
}

/** Restores the latest valid snapshot at or below `offset`, and returns where replay begins. */
async function restore(log: Log, producers: ProducerState, offset: bigint): Promise<bigint> {
  for await (const snapshot of readSnapshots(log, offset)) {
    try {
      producers.restore(decodeProducerSnapshot(snapshot.producers).entries)
      return snapshot.offset
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
    }
  }
  return log.segments[0]?.baseOffset ?? offset
}

async function replay(log: Log, producers: ProducerState, from: bigint, upTo: bigint) {
  for (let offset = from; offset < upTo; ) {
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
