/** An in-memory copy of one replica's log, built by observing its appends and truncations. */
import { crc32c } from '@naru/base'
import { type Log, readableBytes } from '@naru/log'
import {
  baseOffsetAt,
  batchesOf,
  batchHeaderBytes,
  batchSizeAt,
  endOffsetOf,
  lastOffsetAt,
  readBatchHeader,
} from '@naru/records'
import { checkInvariant } from '../raft/raft-oracle.ts'

export interface ShadowBatch {
  readonly baseOffset: bigint
  readonly nextOffset: bigint
  readonly leaderEpoch: number
  /** The hash of this batch and all preceding ones. */
  readonly prefixHash: number
  readonly bytes: Buffer
}

export class LogShadow {
  readonly name: string
  /** Contiguous, oldest first. */
  #batches: ShadowBatch[] = []
  #startOffset: bigint
  /** The prefix hash at the start offset; undefined if that offset is inside a batch. */
  readonly #startHash: number | undefined

  constructor(name: string, startOffset: bigint, startHash: number | undefined) {
    this.name = name
    this.#startOffset = startOffset
    this.#startHash = startHash
  }

  get startOffset(): bigint {
    return this.#startOffset
  }

  get endOffset(): bigint {
    return this.#batches.at(-1)?.nextOffset ?? this.#startOffset
  }

  get batches(): readonly ShadowBatch[] {
    return this.#batches
  }

  /** Checks that offsets are contiguous and leader epochs never decrease. */
  append(bytes: Buffer): void {
    const header = readBatchHeader(bytes)
    const { baseOffset, leaderEpoch } = header
    const last = this.#batches.at(-1)
    checkInvariant(
      baseOffset === this.endOffset,
      'offsets are contiguous',
      () => `${this.name}: base offset ${baseOffset}, expected ${this.endOffset}`,
    )
    checkInvariant(
      leaderEpoch >= (last?.leaderEpoch ?? 0),
      'leader epochs are monotonic within a log',
      () => `${this.name}: epoch ${leaderEpoch} after ${last?.leaderEpoch}`,
    )
    const previousHash = last?.prefixHash ?? this.#startHash
    checkInvariant(previousHash !== undefined, 'log starts at a batch boundary', () => this.name)
    const prefixHash = crc32c(bytes) ^ Math.imul((previousHash as number) + 1, 0x9e3779b1)
    const copy = Buffer.from(bytes)
    const nextOffset = header.lastOffset + 1n
    this.#batches.push({ baseOffset, nextOffset, leaderEpoch, prefixHash, bytes: copy })
  }

  /** Keeps whole batches below `endOffset`. */
  truncate(endOffset: bigint): void {
    const retainedCount = this.#batches.findIndex(({ nextOffset }) => nextOffset > endOffset)
    if (retainedCount >= 0) this.#batches.length = retainedCount
  }

  /** The hash of all batches below `endOffset`; undefined unless it is a batch boundary. */
  prefixHashAt(endOffset: bigint): number | undefined {
    if (endOffset === this.#startOffset) return this.#startHash
    return this.#batchEndingAt(endOffset)?.prefixHash
  }

  /** Returns the batches within the offset range [from, to). */
  between(from: bigint, to: bigint): readonly ShadowBatch[] {
    const first = this.#batches.findIndex(({ baseOffset }) => baseOffset >= from)
    if (first < 0) return []
    const batches: ShadowBatch[] = []
    for (let index = first; index < this.#batches.length; index++) {
      const batch = this.#batches[index] as ShadowBatch
      if (batch.nextOffset > to) break
      batches.push(batch)
    }
    return batches
  }

  #batchEndingAt(endOffset: bigint): ShadowBatch | undefined {
    let low = 0
    let high = this.#batches.length - 1
    while (low <= high) {
      const middle = (low + high) >>> 1
      const batch = this.#batches[middle] as ShadowBatch
      if (batch.nextOffset === endOffset) return batch
      if (batch.nextOffset < endOffset) low = middle + 1
      else high = middle - 1
    }
    return undefined
  }
}

type SegmentReader = (path: string, baseOffset: bigint) => Buffer | undefined

/**
 * Builds the shadow of a recovered log from its segment files. `committed` supplies what was
 * deleted or compacted.
 */
export function shadowOf(
  log: Log,
  committed: {
    prefixHashAt(offset: bigint): number | undefined
    originalsOf(batch: Buffer): readonly Buffer[]
  },
  read: SegmentReader,
): LogShadow {
  const batches = [...batchesIn(log, read)].flatMap((batch) => committed.originalsOf(batch))
  const baseOffset = batches[0] ? baseOffsetAt(batches[0], 0) : log.logStartOffset
  const shadow = new LogShadow(log.path, baseOffset, committed.prefixHashAt(baseOffset))
  for (const batch of batches) shadow.append(batch)
  const { endOffset } = shadow
  checkInvariant(
    endOffset === log.logEndOffset,
    'log end offset matches the segment files',
    () => `${log.path} ends at ${log.logEndOffset}, its segments at ${endOffset}`,
  )
  return shadow
}

/**
 * The position of the first batch that is all zeros. A large batch is written to its segment at
 * once, while the small ones before it may still be only in the journal.
 */
export function firstHole(content: Buffer): number | undefined {
  for (let position = 0; position + batchHeaderBytes <= content.length;) {
    const sizeBytes = batchSizeAt(content, position)
    if (sizeBytes < batchHeaderBytes) return position
    position += sizeBytes
  }
  return undefined
}

/** A segment as a repair must leave it, if it has holes because the journal was lost. */
export function withHolesFilled(
  content: Buffer,
  baseOffset: bigint,
  originals: readonly ShadowBatch[],
): Buffer {
  const filled = Buffer.from(content)
  for (let hole = firstHole(filled); hole !== undefined; hole = firstHole(filled)) {
    const offset = endOffsetOf(filled.subarray(0, hole)) ?? baseOffset
    const batch = originals.find((it) => it.baseOffset === offset)
    if (batch === undefined) break
    batch.bytes.copy(filled, hole)
  }
  return filled
}

/** Skips batches below the log start offset. */
function* batchesIn(log: Log, read: SegmentReader) {
  for (const segment of log.segments) {
    const bytes = read(segment.path, segment.baseOffset)?.subarray(0, readableBytes(log, segment))
    for (const batch of batchesOf(bytes ?? Buffer.alloc(0))) {
      if (lastOffsetAt(batch, 0) >= log.logStartOffset) yield batch
    }
  }
}
