/**
 * The state of one coordinator partition at an offset of its log, kept on disk by every replica. It
 * holds the idle state that is not in memory, and spares a new leader the log below that offset.
 * The log remains the source of truth: a checkpoint that does not match it is rebuilt. See
 * docs/internals/decisions/0014-checkpoint-coordinator-state.md.
 *
 * The state is stored by id. The *position* is a further entry that says which log and offset the
 * others reflect, and has their checksums. The *tail* is the log after that offset. Rules K1 to K6
 * are those of the decision record.
 */
import { SerialQueue } from '@naru/async'
import { type Logger, max, type TimeSlicer } from '@naru/base'
import type { RecordCodec } from '../runtime/coordinator-core.ts'
import {
  CheckpointFormat,
  type CheckpointPosition,
  ChecksumError,
  decodePosition,
  decodeState,
  type IndexEntry,
  type IndexRange,
  indexChecksum,
  inUse,
  neverExpires,
} from './checkpoint-format.ts'
import { CheckpointWrite, type StoredId } from './checkpoint-write.ts'
import type { CheckpointedLog } from './checkpointed-log.ts'
import { ChecksumTree, slotOf } from './checksum-tree.ts'
import { type Changes, changesById, type MergeContext, mergeState } from './state-changes.ts'
import type { StateStore } from './state-store.ts'

/** What the checkpoints of a broker share. */
export interface CheckpointStorage {
  readonly store: StateStore
  /** Runs one write at a time, which bounds the memory of all checkpoints together. */
  readonly writes: SerialQueue
  readonly slicer: TimeSlicer
  /** False while the store's disk is full. The remaining space is for the logs. */
  hasSpace(): boolean
}

export interface CheckpointOptions<R, S> {
  readonly log: CheckpointedLog
  readonly codec: RecordCodec<R, S>
  readonly storage: CheckpointStorage
  /** The log must grow by more than this before the checkpoint is advanced. */
  readonly minTailBytes: number
  readonly logger: Logger
}

export type Selection = 'all' | 'in-use'

/** The bytes of the log that one write applies, or `#retainedBytes` if that is more. */
const minStepBytes = 1 << 20
const idsPerRead = 500

export class Checkpoint<R, S> {
  readonly #options: CheckpointOptions<R, S>
  readonly #format: CheckpointFormat
  readonly #context: MergeContext<R, S>
  /** Serializes updates and loads. */
  readonly #access = new SerialQueue()
  /** Null if there is no checkpoint, and undefined until the store has been read. */
  #position: CheckpointPosition | null | undefined
  #isCorrupt = false
  #hasFailed = false
  /** The end of the log and its size when an update last became due. */
  #due = { offset: 0n, sizeBytes: 0 }
  /** The size of the unchanged records that the last write had to store again. */
  #retainedBytes = 0

  constructor(options: CheckpointOptions<R, S>) {
    this.#options = options
    this.#format = new CheckpointFormat(options.log.name)
    this.#context = { codec: options.codec, slicer: options.storage.slicer }
  }

  /** The committed records below this offset are stored. Zero if there is no checkpoint. */
  get offset(): bigint {
    return this.#position?.offset ?? 0n
  }

  /** Whether the last update was rejected. */
  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** Whether `update` has work to do, and need not wait for another access. */
  needsUpdate(): boolean {
    return this.#access.size === 0 && (this.#hasFailed || !this.#isVerified || this.#isDue())
  }

  /**
   * Advances to the last stable offset, if the log has grown enough or `force` is set. Rejects if
   * the store fails.
   */
  update({ force = false } = {}): Promise<void> {
    return this.#access.run(() => this.#update(force))
  }

  /**
   * Updates the checkpoint, and keeps it at its offset while `load` runs. If the store has failed,
   * `load` also gets the error, and the offset may be zero.
   */
  freeze(load: (offset: bigint, storeError?: unknown) => Promise<void>): Promise<void> {
    return this.#access.run(async () => {
      let storeError: unknown
      try {
        await this.#update(false)
      } catch (error) {
        storeError = error
        await this.#verify().catch(() => {})
      }
      await load(this.#isVerified ? this.offset : 0n, storeError)
    })
  }

  /**
   * Reads the states of `ids`. Rejects unless the checkpoint is intact and has reached `minOffset`
   * (rule K4). Otherwise it would report an id as unknown, or with old offsets.
   */
  async read(ids: readonly string[], minOffset: bigint): Promise<StoredId[]> {
    const { log, storage } = this.#options
    const format = this.#format
    const { logId } = log
    const slots = ids.map((id) => ({ id, slot: slotOf(logId, id) }))
    const keys = slots.flatMap(({ id, slot }) => [
      format.bucketKey(slot.bucket),
      format.stateKey(id),
    ])
    const [position, ...found] = await storage.store.getMany([format.positionKey, ...keys])
    return this.#decoding(() => {
      const tree = new ChecksumTree(this.#checkPosition(position, minOffset)?.root)
      return slots.map(({ id, slot }, index) => {
        const values = { slot, bucket: found[2 * index], state: found[2 * index + 1] }
        tree.verify(values)
        return { id, values, state: values.state && decodeState(values.state) }
      })
    })
  }

  /**
   * Yields the summaries of ids in pages. Rejects like `read`, but possibly only after the last
   * page, when the checksum of the whole index is known.
   */
  async *list(minOffset: bigint, selection: Selection): AsyncGenerator<IndexEntry<S>[]> {
    const { positionKey } = this.#format
    const toMs = selection === 'all' ? neverExpires : inUse
    const range = { ...this.#format.indexRange({ toMs }), gte: positionKey }
    let position: Buffer | undefined
    let sum = 0
    for await (const page of this.#options.storage.store.scan(range)) {
      const hasPosition = page[0]?.[0] === positionKey
      if (hasPosition) position = page[0]?.[1]
      const entries = hasPosition ? page.slice(1) : page
      for (const [key] of entries) sum = (sum + indexChecksum(key)) | 0
      yield this.#decoding(() => entries.map((entry) => this.#format.decodeIndexEntry<S>(entry)))
    }
    this.#decoding(() => {
      const { indexSum = 0, inUseSum = 0 } = this.#checkPosition(position, minOffset) ?? {}
      if (sum !== (selection === 'all' ? indexSum : inUseSum))
        throw new ChecksumError('The index of a coordinator checkpoint is incomplete or outdated')
    })
  }

  /** Like `list`, for part of the index. Misses ids if the checkpoint is being rebuilt. */
  async *scan(range: IndexRange): AsyncGenerator<IndexEntry<S>[]> {
    for await (const page of this.#options.storage.store.scan(this.#format.indexRange(range)))
      yield this.#decoding(() => page.map((entry) => this.#format.decodeIndexEntry<S>(entry)))
  }

  /** Whether the position is known, and the log still leads to the stored state. */
  get #isVerified(): boolean {
    const position = this.#position
    if (position === undefined || this.#isCorrupt) return false
    return position === null || matchesLog(position, this.#options.log)
  }

  /**
   * Whether the checkpoint should advance (rule K5). All records of an id are one value, so a small
   * change of a large group rewrites the whole group. The next write waits until the log has grown
   * by as much as was rewritten, which keeps the cost in proportion to the traffic.
   */
  #isDue(): boolean {
    const { log, minTailBytes } = this.#options
    const { sizeBytes, logEndOffset } = log
    const growth = sizeBytes - this.#due.sizeBytes
    // Compaction and truncation shrink the log.
    if (growth < 0 || growth > Math.max(minTailBytes, this.#retainedBytes))
      this.#due = { offset: logEndOffset, sizeBytes }
    const { offset } = this
    return offset < this.#due.offset || (offset > 0n && offset < log.compactableOffset)
  }

  async #update(force: boolean): Promise<void> {
    try {
      await this.#catchUp(force)
      this.#hasFailed = false
    } catch (error) {
      this.#hasFailed = true
      // The store may have lost its content, so the position must be read again. Forgetting it also
      // lifts the limit on compaction, which a broken store must not block.
      this.#setPosition(undefined)
      throw error
    }
  }

  async #catchUp(force: boolean): Promise<void> {
    const { log, storage } = this.#options
    await this.#verify()
    if (!this.#isVerified || !(force || this.#isDue()) || !(await log.open())) return
    const { lastStableOffset } = log
    // Limit compaction even if there is no checkpoint yet. If compaction passed the offset of the
    // first write, that checkpoint would have to be discarded (rule K3).
    log.limitCompaction(this.offset)
    while (this.offset < lastStableOffset) {
      if (!storage.hasSpace() || !(await storage.writes.run(() => this.#advance()))) break
    }
    log.limitCompaction(this.#position?.offset)
  }

  async #verify(): Promise<void> {
    if (!this.#isVerified) await this.#options.storage.writes.run(() => this.#readPosition())
  }

  /** Deletes a checkpoint that does not match the log. */
  async #readPosition(): Promise<void> {
    const { log, storage, logger } = this.#options
    const [value] = await storage.store.getMany([this.#format.positionKey])
    if (value !== undefined) {
      if (!(await log.open())) return
      const position = this.#isCorrupt ? undefined : decodeIntactPosition(value)
      if (position !== undefined && matchesLog(position, log)) return this.#setPosition(position)
      logger.info('coordinator-checkpoint-discarded', { log: log.name, offset: position?.offset })
    }
    this.#setPosition(undefined)
    await deleteCheckpoint(storage.store, log.name)
    this.#isCorrupt = false
    this.#due = { offset: 0n, sizeBytes: 0 }
    this.#retainedBytes = 0
    this.#setPosition(null)
  }

  /** Applies the next part of the log in one write. Resolves with false if there is none. */
  async #advance(): Promise<boolean> {
    const { log, storage } = this.#options
    if (!this.#isVerified) return false
    const { offset } = this
    const previous = this.#position
    const { logId, truncationCount, compactedOffset } = log
    const maxBytes = Math.max(minStepBytes, this.#retainedBytes)
    const read = await log.readCommitted(max(offset, log.logStartOffset), maxBytes)
    if (read === undefined || log.truncationCount !== truncationCount) return false
    const highWatermark = max(read.endOffset, log.highWatermark)
    const leaderEpoch = log.epochOf(highWatermark - 1n)
    const { writes, contents } = await this.#merge(read.batches, previous ?? undefined)
    const position = {
      ...contents,
      logId,
      offset: read.endOffset,
      highWatermark,
      leaderEpoch,
      compactedOffset,
    }
    writes.push(this.#format.putPosition(position))
    // The write requires the previous position. If the store has been emptied meanwhile, the new
    // position would otherwise claim state that is missing.
    const expected = previous ? this.#format.putPosition(previous) : this.#format.deletePosition()
    await storage.store.write(writes, expected)
    this.#setPosition(position)
    return true
  }

  async #merge(batches: readonly Buffer[], previous: CheckpointPosition | undefined) {
    const changed = await changesById(batches, this.#context)
    const ids = [...changed.keys()]
    const write = new CheckpointWrite(this.#format, previous)
    this.#retainedBytes = 0
    for (let from = 0; from < ids.length; from += idsPerRead) {
      const page = ids.slice(from, from + idsPerRead)
      for (const stored of await this.read(page, previous?.offset ?? 0n)) {
        const changes = changed.get(stored.id) as Changes
        const { merged, retainedBytes } = await mergeState(stored.state, changes, this.#context)
        write.replace(stored, merged)
        this.#retainedBytes += retainedBytes
      }
    }
    return write.finish()
  }

  /** Compaction must not remove a tombstone that the checkpoint has yet to apply. */
  #setPosition(position: CheckpointPosition | null | undefined): void {
    this.#position = position
    this.#options.log.limitCompaction(position?.offset)
  }

  #checkPosition(value: Buffer | undefined, minOffset: bigint): CheckpointPosition | undefined {
    const position = value && decodePosition(value)
    const offset = position?.offset ?? 0n
    if (offset >= minOffset) return position
    this.#setPosition(undefined)
    const { name } = this.#options.log
    throw new Error(`Checkpoint of ${name} must be at offset >= ${minOffset}, got ${offset}`)
  }

  #decoding<T>(decode: () => T): T {
    try {
      return decode()
    } catch (error) {
      if (error instanceof ChecksumError) this.#isCorrupt = true
      throw error
    }
  }
}

/** Deletes the position first, so that an interrupted deletion leaves no partial checkpoint. */
export async function deleteCheckpoint(store: StateStore, logName: string): Promise<void> {
  const format = new CheckpointFormat(logName)
  for await (const page of store.scan(format.range))
    await store.write([format.deletePosition(), ...page.map(([key]) => [key, undefined] as const)])
}

/**
 * Rule K3: whether replaying the log from the position on gives the same state as replaying all of
 * it. An offset and its leader epoch identify the records before it (KIP-101), so a truncation
 * shows even after the log has grown again. Compaction beyond the position may have removed
 * tombstones.
 */
function matchesLog(position: CheckpointPosition, log: CheckpointedLog): boolean {
  const { logId, offset, highWatermark, leaderEpoch, compactedOffset } = position
  return (
    logId === log.logId &&
    offset > log.logStartOffset &&
    highWatermark <= log.logEndOffset &&
    leaderEpoch === log.epochOf(highWatermark - 1n) &&
    log.compactedOffset <= max(offset, compactedOffset)
  )
}

function decodeIntactPosition(value: Buffer): CheckpointPosition | undefined {
  try {
    return decodePosition(value)
  } catch (error) {
    if (error instanceof ChecksumError) return undefined
    throw error
  }
}
