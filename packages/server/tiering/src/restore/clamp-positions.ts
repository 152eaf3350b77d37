/**
 * Rule B3: a group may have consumed records that were never uploaded. New records take their
 * offsets, so a position beyond the restored end would skip those.
 */
import { min } from '@naru/base'
import { groupRecordCodec } from '@naru/group-coordinator'
import { offsetsTopic, shareGroupStateTopic, type TopicId, zeroTopicId } from '@naru/model'
import { recordsOf } from '@naru/records'
import { decodeSnapshot, encodeSnapshot, shareStateRecordCodec } from '@naru/share-partition'

export interface RestoredEnds {
  readonly topicId: TopicId
  readonly name: string
  /** By partition. */
  readonly partitions: readonly { readonly endOffset: bigint }[]
}

export interface Correction {
  readonly key: Buffer
  readonly value: Buffer | null
}

export function holdsPositions(topic: string): boolean {
  return topic === offsetsTopic || topic === shareGroupStateTopic
}

/** Replays one partition of a topic that {@link holdsPositions}. Retains only the corrections. */
export class PositionClamp {
  readonly #topic: string
  readonly #ends: ReadonlyMap<string, RestoredEnds>
  readonly #corrections = new Map<string, Correction>()

  /** `ends` has each topic under its name, and under its id with a leading slash. */
  constructor(topic: string, ends: ReadonlyMap<string, RestoredEnds>) {
    this.#topic = topic
    this.#ends = ends
  }

  static indexOf(topics: readonly RestoredEnds[]): Map<string, RestoredEnds> {
    return new Map(
      topics.flatMap((it) => [it.name, `/${it.topicId}`].map((key) => [key, it] as const)),
    )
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
