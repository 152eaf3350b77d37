/** Flips bits in segments, and knows what they held. Uses none of the broker's damage detection. */
import type { SeededRandom, SimulatedFile } from '@naru/fakes'
import { readableBytes } from '@naru/log'
import {
  baseOffsetAt,
  batchesOf,
  batchHeaderBytes,
  lastOffsetAt,
  leaderEpochAt,
} from '@naru/records'
import type { LocalReplica } from '@naru/replicas'
import { firstHole } from '../replication/log-shadow.ts'

const epochPosition = 12

interface Flip {
  readonly nodeId: number
  readonly logName: string
  readonly file: SimulatedFile
  readonly position: number
  readonly original: Buffer
  readonly damaged: Buffer
  /** The offsets that this replica may no longer be able to supply. */
  readonly firstOffset: bigint
  readonly lastOffset: bigint
}

export interface FlipTarget {
  readonly replica: LocalReplica
  readonly fileOf: (path: string) => SimulatedFile | undefined
  readonly committedOffset: bigint
  /** The replicas of which one must keep the batch, with the ends of their logs. */
  readonly keepers: readonly { readonly nodeId: number; readonly endOffset: bigint }[]
}

export class SegmentFlips {
  /** None is forgotten, because a power loss can undo a repair in progress. */
  readonly #flips: Flip[] = []

  /** Flips a bit of a committed batch, unless that could leave it without an intact copy. */
  flip({ replica, fileOf, committedOffset, keepers }: FlipTarget, random: SeededRandom): void {
    const { log, deps } = replica
    const segment = random.pick(log.segments)
    const file = fileOf(segment.path)
    if (file === undefined) return
    const content = this.originalOf(file, log.name).subarray(0, readableBytes(log, segment))
    const batches = [...batchesOf(content.subarray(0, firstHole(content)))].filter(
      (it) => lastOffsetAt(it, 0) < committedOffset,
    )
    if (batches.length === 0) return
    const index = random.below(batches.length)
    const original = batches[index] as Buffer
    const position = original.byteOffset - content.byteOffset
    if (!holds(file.cached, position, original)) return
    const byte = random.below(random.pick([batchHeaderBytes, original.length]))
    const bit = random.below(8)
    const damaged = Buffer.from(original)
    damaged.writeUInt8(original.readUInt8(byte) ^ (1 << bit), byte)
    const epoch = leaderEpochAt(damaged, 0)
    if (epoch !== leaderEpochAt(original, 0) && isInOrder(epoch, batches, index)) return
    // The fields outside the CRC are checked against the neighbors, and cast doubt on them.
    const margin = byte < epochPosition + 4 ? 1n : 0n
    const firstOffset = baseOffsetAt(original, 0) - margin
    const lastOffset = lastOffsetAt(original, 0) + margin
    const rivals = this.#flips.filter(
      (it) =>
        it.logName === log.name && it.firstOffset <= lastOffset && it.lastOffset >= firstOffset,
    )
    const isKept = keepers.some(
      ({ nodeId, endOffset }) =>
        endOffset > lastOffset && rivals.every((it) => it.nodeId !== nodeId),
    )
    if (!isKept) return
    file.flipBit(position + byte, bit)
    const location = { nodeId: deps.nodeId, logName: log.name, file, position }
    this.#flips.push({ ...location, original, damaged, firstOffset, lastOffset })
  }

  /** The content of a segment without the flips that are still in it. */
  originalOf(file: SimulatedFile, logName: string): Buffer {
    const content = Buffer.from(file.cached)
    const flips = this.#flips.filter((flip) => flip.logName === logName)
    for (const { position, original, damaged } of flips.filter((flip) => flip.file === file))
      if (holds(content, position, damaged)) original.copy(content, position)
    // Compaction carries a wrong leader epoch into its new file.
    for (const { original, damaged } of flips) {
      if (leaderEpochAt(original, 0) === leaderEpochAt(damaged, 0)) continue
      for (const batch of batchesOf(content.subarray(0, firstHole(content)))) {
        const isSame = baseOffsetAt(batch, 0) === baseOffsetAt(damaged, 0)
        if (isSame && leaderEpochAt(batch, 0) === leaderEpochAt(damaged, 0))
          batch.writeInt32BE(leaderEpochAt(original, 0), epochPosition)
      }
    }
    return content
  }
}

/** No CRC covers a leader epoch, so a replay cannot detect a wrong one that keeps their order. */
function isInOrder(epoch: number, batches: readonly Buffer[], index: number): boolean {
  const [previous, next] = [batches[index - 1], batches[index + 1]]
  return (
    (previous === undefined || leaderEpochAt(previous, 0) <= epoch) &&
    (next === undefined || epoch <= leaderEpochAt(next, 0))
  )
}

export function holds(content: Buffer, position: number, expected: Buffer): boolean {
  return content.subarray(position, position + expected.length).equals(expected)
}
