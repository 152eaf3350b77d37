/**
 * Rule B3: a group may have consumed records that were never uploaded. New records take their
 * offsets, so a position beyond the restored end would skip those.
 */
import { DecodeError, min } from '@naru/base'
import { groupRecordCodec } from '@naru/group-coordinator'
import { offsetsTopic, shareGroupStateTopic, type TopicId, zeroTopicId } from '@naru/model'
import { encodeBatch, recordsOf } from '@naru/records'
import { append, type Manifest, newObjectName, SegmentBuilder } from '@naru/remote-log'
import { decodeSnapshot, encodeSnapshot, shareStateRecordCodec } from '@naru/share-partition'
import type { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { readBackupSegment } from './backup-reader.ts'

const correctionsPerBatch = 100

export interface RestoredEnds {
  readonly topicId: TopicId
  readonly name: string
  /** By partition. */
  readonly partitions: readonly { readonly endOffset: bigint }[]
}

interface Correction {
  readonly key: Buffer
  readonly value: Buffer | null
}

export function holdsPositions(topic: string): boolean {
  return topic === offsetsTopic || topic === shareGroupStateTopic
}

/** Has each topic under its name, and under its id with a leading slash. */
export function indexEnds(topics: readonly RestoredEnds[]): Map<string, RestoredEnds> {
  return new Map(
    topics.flatMap((it) => [it.name, `/${it.topicId}`].map((key) => [key, it] as const)),
  )
}

/** A partition of a topic that {@link holdsPositions}. */
interface PositionBackup {
  readonly topic: string
  readonly objects: PartitionObjects
  readonly manifest: Manifest
  readonly ends: ReadonlyMap<string, RestoredEnds>
  /** The first leader epoch of the restoring history. */
  readonly firstLeaderEpoch: number
}

/** Uploads the corrections. Returns a manifest that lists them, with an unchanged sequence. */
export async function clampBackup(
  { clock, random }: Pick<ClusterPorts, 'clock' | 'random'>,
  { topic, objects, manifest, ends, firstLeaderEpoch }: PositionBackup,
): Promise<Manifest> {
  const clamp = new PositionClamp(topic, ends)
  for (const extent of manifest.extents) {
    const batches = await readBackupSegment(objects, manifest, extent)
    try {
      for (const batch of batches) clamp.replay(batch)
    } catch (error) {
      throw error instanceof DecodeError ? objects.corrupt(extent.name, error.message) : error
    }
  }
  const timestamp = manifest.extents.at(-1)?.maxTimestamp ?? -1n
  const records = clamp.corrections.map((correction) => ({ ...correction, headers: [], timestamp }))
  if (records.length === 0) return manifest
  const builder = new SegmentBuilder(manifest.endOffset)
  // An epoch of their own tells the corrections from what the old disks have at these offsets.
  const leaderEpoch = Math.max(firstLeaderEpoch - 1, manifest.epochs.at(-1)?.epoch ?? 0)
  for (let from = 0; from < records.length; from += correctionsPerBatch) {
    const options = { baseOffset: builder.endOffset, leaderEpoch }
    builder.addChunk(encodeBatch(records.slice(from, from + correctionsPerBatch), options))
  }
  const name = newObjectName(manifest, { kind: 'segment', endOffset: builder.endOffset }, random)
  const { parts, ...segment } = builder.build(name, [], clock.now())
  await objects.store.put(objects.keyOf(name), parts)
  const { sequence, lostEndOffset } = manifest
  return { ...append(manifest, [segment]), sequence, lostEndOffset }
}

/** Replays a partition, and retains only the corrections. */
class PositionClamp {
  readonly #topic: string
  readonly #ends: ReadonlyMap<string, RestoredEnds>
  readonly #corrections = new Map<string, Correction>()

  constructor(topic: string, ends: ReadonlyMap<string, RestoredEnds>) {
    this.#topic = topic
    this.#ends = ends
  }

  /** The records to append. */
  get corrections(): Correction[] {
    return [...this.#corrections.values()]
  }

  /** Throws DecodeError. */
  replay(batch: Buffer): void {
    for (const { key, value } of recordsOf(batch)) {
      if (key === null) continue
      const correction =
        this.#topic === offsetsTopic
          ? this.#clampOffset(key, value)
          : this.#clampShareState(key, value)
      if (correction === undefined) this.#corrections.delete(key.toString('latin1'))
      else this.#corrections.set(key.toString('latin1'), correction)
    }
  }

  #clampOffset(key: Buffer, value: Buffer | null): Correction | undefined {
    const record = groupRecordCodec.decode(key, value)
    if (record?.type !== 'offset' || record.value === null) return undefined
    const topic = this.#ends.get(record.topic)
    const isSameTopic = [zeroTopicId, topic?.topicId].includes(record.value.topicId)
    const offset = isSameTopic ? topic?.partitions[record.partition]?.endOffset : undefined
    if (offset === undefined) return groupRecordCodec.encode({ ...record, value: null })
    if (record.value.offset <= offset) return undefined
    return groupRecordCodec.encode({
      ...record,
      value: { ...record.value, offset, leaderEpoch: -1 },
    })
  }

  #clampShareState(encodedKey: Buffer, value: Buffer | null): Correction | undefined {
    const { key, state } = shareStateRecordCodec.decode(encodedKey, value) ?? {}
    if (!key || !state || state.snapshot.length === 0) return undefined
    const endOffset = this.#ends.get(`/${key.topicId}`)?.partitions[key.partition]?.endOffset
    if (endOffset === undefined) return shareStateRecordCodec.encode({ key, state: null })
    const stored = decodeSnapshot(state.snapshot)
    if (stored.endOffset <= endOffset) return undefined
    const ranges = stored.ranges
      .filter(({ firstOffset }) => firstOffset < endOffset)
      .map((range) => ({ ...range, lastOffset: min(range.lastOffset, endOffset - 1n) }))
    const epochs = stored.lineage.filter(({ startOffset }) => startOffset < endOffset)
    const withoutRecords = stored.lineage
      .slice(0, 1)
      .map((it) => ({ ...it, startOffset: endOffset }))
    const lineage = epochs.length > 0 ? epochs : withoutRecords
    const snapshot = encodeSnapshot({ endOffset, ranges, lineage })
    return shareStateRecordCodec.encode({
      key,
      state: { ...state, snapshot, snapshotLeaderEpoch: -1 },
    })
  }
}
