/**
 * Tracks the ids whose state is in the memory of a coordinator's core. The state of every other id
 * is in the checkpoint, from where it is replayed on demand. An id may therefore leave memory only
 * after the checkpoint has passed its last record.
 */
import { max, type TimeSlicer } from '@naru/base'
import {
  batchesOf,
  decodeMarker,
  isControl,
  isTransactional,
  readBatchHeader,
  recordsOf,
} from '@naru/records'
import type { Checkpoint, Selection } from '../checkpoints/checkpoint.ts'
import type { IndexEntry, IndexRange } from '../checkpoints/checkpoint-format.ts'
import { decodeRecords } from '../checkpoints/state-changes.ts'
import type { CoordinatorCore, CoordinatorLog, RecordCodec } from './coordinator-core.ts'

export interface ResidentStateOptions<R, S> {
  readonly core: CoordinatorCore<R>
  readonly codec: RecordCodec<R, S>
  readonly log: CoordinatorLog
  readonly checkpoint: Checkpoint<R, S>
  readonly slicer: TimeSlicer
  /** Whether the broker's coordinators of this type hold more than their limit. */
  isOverLimit(): boolean
}

/** The state of an id, read from the checkpoint. Without records if the id is unknown. */
export interface FetchedState<R> {
  readonly id: string
  readonly records: readonly R[]
  readonly lastWriteMs: number
}

export type Pages<S> = AsyncIterable<IndexEntry<S>[]> | Iterable<IndexEntry<S>[]>

/** The estimated memory of an entry of `#endOffsets`, not counting its id. */
const entryBytes = 64
const idsPerRead = 256

export class ResidentState<R, S> {
  readonly #options: ResidentStateOptions<R, S>
  /** Aborts when the core must no longer be used. */
  readonly #signal: AbortSignal
  /** The end offset of each id's last record, or zero. The least recently used id comes first. */
  readonly #endOffsets = new Map<string, bigint>()
  #entriesBytes = 0
  /** The records of all ids that are not in memory lie below this offset. */
  #storedOffset = 0n

  constructor(options: ResidentStateOptions<R, S>, signal: AbortSignal) {
    this.#options = options
    this.#signal = signal
  }

  /** Estimated memory. */
  get sizeBytes(): number {
    return this.#entriesBytes + this.#options.core.sizeBytes
  }

  ids(): string[] {
    return [...this.#endOffsets.keys()]
  }

  has(id: string): boolean {
    return this.#endOffsets.has(id)
  }

  /** Marks an id as recently used. Returns false if it must be fetched first. */
  use(id: string): boolean {
    const endOffset = this.#endOffsets.get(id)
    if (endOffset === undefined && this.#storedOffset > 0n) return false
    this.#delete(id)
    this.onWritten(id, endOffset ?? 0n)
    return true
  }

  onWritten(id: string, endOffset: bigint): void {
    if (!this.#endOffsets.has(id)) this.#entriesBytes += entryBytes + id.length
    this.#endOffsets.set(id, endOffset)
  }

  /**
   * Replays the ids that are in use, and the log from the checkpoint on. Resolves with the number
   * of records that were read from the log, and the time of the last write of each id.
   */
  async load(): Promise<{ count: number; lastWrites: Map<string, number> }> {
    const { checkpoint, log, slicer, isOverLimit } = this.#options
    const lastWrites = new Map<string, number>()
    let count = 0
    await checkpoint.freeze(async (checkpointOffset, storeError) => {
      this.#storedOffset = checkpointOffset
      // Unlike `scan`, `list` verifies that no id is missing. The timeouts of a missed id would not
      // run, so its transaction would never end.
      for await (const entries of this.list('in-use'))
        await this.#restoreAll(new Set(entries.map(({ id }) => id)), lastWrites)
      let offset = max(checkpointOffset, log.logStartOffset)
      while (offset < log.logEndOffset) {
        const bytes = await log.read(offset)
        // Compaction may have removed the tail of the log.
        if (bytes.length === 0) break
        const batches: DecodedBatch<R>[] = []
        for (const batch of batchesOf(bytes)) {
          if (slicer.shouldYield()) await slicer.yield()
          batches.push(decodeBatch(batch, this.#options.codec))
        }
        await this.#replayBatches(batches, lastWrites)
        count += batches.reduce((sum, { records }) => sum + records.length, 0)
        offset = batches.at(-1)?.endOffset ?? offset
        // Without the store, all state has to fit in memory.
        if (storeError !== undefined && isOverLimit()) throw storeError
      }
    })
    return { count, lastWrites }
  }

  /** Reads ids that are not in memory, and yields them in time slices. */
  async *fetch(ids: readonly string[]): AsyncGenerator<FetchedState<R>> {
    const { checkpoint, slicer } = this.#options
    for (let from = 0; from < ids.length; from += idsPerRead) {
      const page = ids.slice(from, from + idsPerRead)
      const states = this.#storedOffset > 0n ? await checkpoint.read(page, this.#storedOffset) : []
      for (const [index, id] of page.entries()) {
        const { records = [], lastWriteMs = 0 } = states[index]?.state ?? {}
        if (slicer.shouldYield()) await slicer.yield()
        yield { id, records: await decodeRecords(records, this.#options), lastWriteMs }
      }
    }
  }

  restore({ id, records }: FetchedState<R>): void {
    this.#signal.throwIfAborted()
    for (const record of records) this.#options.core.replay(record)
    this.onWritten(id, 0n)
  }

  /** Yields the summaries of the ids that are not in memory at the time of the call. */
  list(selection: Selection = 'all'): Pages<S> {
    if (this.#storedOffset === 0n) return []
    const resident = new Set(this.#endOffsets.keys())
    return without(this.#options.checkpoint.list(this.#storedOffset, selection), resident)
  }

  /** Yields the summaries of ids in the index that are not in memory. May miss some. */
  scan(range: IndexRange): Pages<S> {
    return this.#storedOffset === 0n ? [] : without(this.#options.checkpoint.scan(range), this)
  }

  /**
   * Evicts idle ids, the least recently used first, until the size is at most `targetBytes`. All
   * records must have been appended. Returns whether a newer checkpoint would allow more.
   */
  evict(targetBytes: number): boolean {
    const { core, checkpoint } = this.#options
    let isCheckpointBehind = false
    for (const [id, endOffset] of this.#endOffsets) {
      if (this.sizeBytes <= targetBytes) return false
      if (!core.isIdle(id)) continue
      if (endOffset > checkpoint.offset) {
        isCheckpointBehind = true
        continue
      }
      core.evict(id)
      this.#delete(id)
      this.#storedOffset = max(this.#storedOffset, endOffset)
    }
    return isCheckpointBehind
  }

  /** The memory of the idle ids that wait for the checkpoint to reach `offset`. */
  pinnedBytes(offset: bigint): number {
    const { core, checkpoint } = this.#options
    let bytes = 0
    for (const [id, endOffset] of this.#endOffsets) {
      if (checkpoint.offset < endOffset && endOffset <= offset && core.isIdle(id))
        bytes += entryBytes + id.length + core.sizeOf(id)
    }
    return bytes
  }

  async #replayBatches(
    batches: readonly DecodedBatch<R>[],
    lastWrites: Map<string, number>,
  ): Promise<void> {
    const { core, codec, slicer } = this.#options
    const ids = batches.values().flatMap(({ records }) => records.map(codec.idOf))
    await this.#restoreAll(new Set(ids.filter((id) => !this.has(id))), lastWrites)
    for (const { records, marker, producerId, endOffset, timestampMs } of batches) {
      if (slicer.shouldYield()) await slicer.yield()
      this.#signal.throwIfAborted()
      if (marker !== undefined) core.completeTransaction?.(marker.producerId, marker.isCommit)
      for (const record of records) {
        const id = codec.idOf(record)
        core.replay(record, producerId)
        this.onWritten(id, endOffset)
        lastWrites.set(id, Math.max(lastWrites.get(id) ?? 0, timestampMs))
      }
    }
  }

  /**
   * Replays ids during the load. Unlike `restore`, this may yield in the middle of a large group,
   * because no request runs before the load has ended.
   */
  async #restoreAll(ids: ReadonlySet<string>, lastWrites: Map<string, number>): Promise<void> {
    const { core, slicer } = this.#options
    for await (const { id, records, lastWriteMs } of this.fetch([...ids])) {
      this.#signal.throwIfAborted()
      for (const record of records) {
        if (slicer.shouldYield()) await slicer.yield()
        this.#signal.throwIfAborted()
        core.replay(record)
      }
      this.onWritten(id, 0n)
      lastWrites.set(id, lastWriteMs)
    }
  }

  #delete(id: string): void {
    if (this.#endOffsets.delete(id)) this.#entriesBytes -= entryBytes + id.length
  }
}

interface DecodedBatch<R> {
  readonly records: readonly R[]
  /** Set for the records of a transaction. */
  readonly producerId?: bigint | undefined
  readonly marker?: { readonly producerId: bigint; readonly isCommit: boolean } | undefined
  readonly endOffset: bigint
  readonly timestampMs: number
}

function decodeBatch<R, S>(batch: Buffer, codec: RecordCodec<R, S>): DecodedBatch<R> {
  const header = readBatchHeader(batch)
  const { attributes, producerId } = header
  const position = { endOffset: header.lastOffset + 1n, timestampMs: Number(header.maxTimestamp) }
  if (isControl(attributes)) {
    const marker = decodeMarker(batch, header)
    return { ...position, records: [], marker: marker && { producerId, isCommit: marker.isCommit } }
  }
  const records: R[] = []
  for (const { key, value } of recordsOf(batch, header)) {
    const record = key === null ? undefined : codec.decode(key, value)
    if (record !== undefined) records.push(record)
  }
  return { ...position, records, producerId: isTransactional(attributes) ? producerId : undefined }
}

async function* without<S>(
  pages: AsyncIterable<IndexEntry<S>[]>,
  excluded: { has(id: string): boolean },
): AsyncGenerator<IndexEntry<S>[]> {
  for await (const page of pages) yield page.filter(({ id }) => !excluded.has(id))
}
