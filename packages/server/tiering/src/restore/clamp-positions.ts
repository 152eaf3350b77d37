/**
 * Moves the positions of groups back to where a restore ends their partitions.
 *
 * A group may have committed offset 120 of a partition that was uploaded only up to 100. New
 * records reuse the offsets from 100 on, and the group would skip 20 of them. The restore therefore
 * appends *corrections* to the backups of the topics that store committed offsets and the state of
 * share groups, before any coordinator loads them.
 */
import { copyBytes, DecodeError } from '@naru/base'
import { groupRecordCodec } from '@naru/group-coordinator'
import { offsetsTopic, shareGroupStateTopic, type TopicId, zeroTopicId } from '@naru/model'
import { encodeBatch, recordsOf } from '@naru/records'
import { append, type Manifest, newObjectName, SegmentBuilder } from '@naru/remote-log'
import {
  decodeSnapshot,
  type EncodedPage,
  encodeSnapshot,
  type ShareState,
  type ShareStateKey,
  type ShareStateRecord,
  shareStateRecordCodec,
  truncateState,
} from '@naru/share-partition'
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

interface StoredShareState {
  readonly key: ShareStateKey
  state: ShareState | null
  readonly pages: Map<bigint, EncodedPage>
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
  /** The first leader epoch after the restore. */
  readonly firstLeaderEpoch: number
}

/** Uploads the corrections. Returns a manifest that lists them, with an unchanged sequence. */
export async function clampBackup(
  { clock, random }: Pick<ClusterPorts, 'clock' | 'random'>,
  { topic, objects, manifest, ends, firstLeaderEpoch }: PositionBackup,
): Promise<Manifest> {
  const clamp = new PositionClamp(topic, ends)
  const decoding = <T>(name: string, decode: () => T): T => {
    try {
      return decode()
    } catch (error) {
      throw error instanceof DecodeError ? objects.corrupt(name, error.message) : error
    }
  }
  for (const extent of manifest.extents) {
    const batches = await readBackupSegment(objects, manifest, extent)
    decoding(extent.name, () => batches.forEach((batch) => void clamp.replay(batch)))
  }
  const corrections = decoding(manifest.extents.at(-1)?.name ?? '', () => clamp.corrections())
  const timestamp = manifest.extents.at(-1)?.maxTimestamp ?? -1n
  const records = corrections.map(({ key, value }) => ({ key, value, headers: [], timestamp }))
  if (records.length === 0) return manifest
  const builder = new SegmentBuilder(manifest.endOffset)
  // Old disks may have other records at these offsets. A new leader epoch tells the two apart.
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

/** Replays the backup of one partition, and computes its corrections. */
class PositionClamp {
  readonly #topic: string
  readonly #ends: ReadonlyMap<string, RestoredEnds>
  readonly #corrections = new Map<string, Correction>()
  readonly #shareStates = new Map<string, StoredShareState>()

  constructor(topic: string, ends: ReadonlyMap<string, RestoredEnds>) {
    this.#topic = topic
    this.#ends = ends
  }

  /** The records to append. Throws DecodeError. */
  corrections(): Correction[] {
    const shares = this.#shareStates.values().flatMap((state) => this.#clampShareState(state))
    return [...this.#corrections.values(), ...shares.map(shareStateRecordCodec.encode)]
  }

  /** Throws DecodeError. */
  replay(batch: Buffer): void {
    for (const { key, value } of recordsOf(batch)) {
      if (key === null) continue
      if (this.#topic !== offsetsTopic) {
        this.#replayShareState(key, value)
        continue
      }
      const correction = this.#clampOffset(key, value)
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

  #replayShareState(encodedKey: Buffer, value: Buffer | null): void {
    const record = shareStateRecordCodec.decode(encodedKey, value)
    if (record === undefined) return
    const { key } = record
    const name = JSON.stringify(key)
    const stored = this.#shareStates.get(name) ?? { key, state: null, pages: new Map() }
    if ('state' in record)
      stored.state = record.state && { ...record.state, snapshot: copyBytes(record.state.snapshot) }
    else if (record.page === null) stored.pages.delete(record.offset)
    else stored.pages.set(record.offset, record.page)
    if (stored.state === null && stored.pages.size === 0) this.#shareStates.delete(name)
    else this.#shareStates.set(name, stored)
  }

  #clampShareState({ key, state, pages }: StoredShareState): ShareStateRecord[] {
    if (state === null || state.snapshot.length === 0) return []
    const endOffset = this.#ends.get(`/${key.topicId}`)?.partitions[key.partition]?.endOffset
    if (endOffset === undefined)
      return [...pages.keys().map((offset) => ({ key, offset, page: null })), { key, state: null }]
    const stored = decodeSnapshot(state.snapshot)
    if (stored.endOffset <= endOffset) return []
    const sorted = [...pages]
      .map(([offset, encoded]) => ({ offset, encoded }))
      .sort((a, b) => Number(a.offset - b.offset))
    const truncated = truncateState({ snapshot: stored, pages: sorted }, endOffset)
    const epochs = stored.lineage.filter(({ startOffset }) => startOffset < endOffset)
    const withoutRecords = stored.lineage
      .slice(0, 1)
      .map((it) => ({ ...it, startOffset: endOffset }))
    const lineage = epochs.length > 0 ? epochs : withoutRecords
    const snapshot = encodeSnapshot({ ...stored, ...truncated.snapshot, lineage })
    return [
      ...truncated.pages.entries().map(([offset, page = null]) => ({ key, offset, page })),
      { key, state: { ...state, snapshot, snapshotLeaderEpoch: -1 } },
    ]
  }
}
