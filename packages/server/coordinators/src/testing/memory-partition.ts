/** Fixture: one partition of an internal topic in memory, which the test commits and compacts. */
import { min, silentLogger } from '@naru/base'
import type { SimulatedClock } from '@naru/fakes'
import { type KafkaError, kafkaErrors, type Result } from '@naru/model'
import {
  assignOffset,
  type BatchHeader,
  decodeMarker,
  encodeMarker,
  isControl,
  isTransactional,
  readBatchHeader,
  recordsOf,
  type TransactionMarker,
} from '@naru/records'
import { Checkpoint, type CheckpointStorage } from '../checkpoints/checkpoint.ts'
import type { CheckpointedLog, CommittedBatches } from '../checkpoints/checkpointed-log.ts'
import type { CoordinatorCore, CoordinatorLog, RecordCodec } from '../runtime/coordinator-core.ts'
import { CoordinatorRuntime } from '../runtime/coordinator-runtime.ts'
import { StateCache } from '../runtime/state-cache.ts'
import { memoryStorage } from './memory-state-store.ts'

interface Entry {
  readonly batch: Buffer
  readonly header: BatchHeader
  /** Set once the marker of the batch's transaction is appended. */
  outcome?: { readonly isCommit: boolean; readonly markerOffset: bigint }
}

export class MemoryPartition implements CoordinatorLog, CheckpointedLog {
  readonly name = 'state-0'
  logStartOffset = 0n
  logId = '01'
  logEndOffset = 0n
  highWatermark = 0n
  compactedOffset = 0n
  compactableOffset = 0n
  compactionLimit: bigint | undefined
  truncationCount = 0
  leaderEpoch = 1
  isLeading = true
  /** Whether appends commit without a call of `commit`. */
  autoCommit = false
  readMs = 0
  /** The batches that coordinators have read while loading. */
  batchesRead = 0
  readonly #clock: SimulatedClock
  #entries: Entry[] = []
  /** By offset. */
  readonly #epochs: number[] = []
  readonly #waiters: ((error: KafkaError | undefined) => void)[] = []

  constructor(clock: SimulatedClock) {
    this.#clock = clock
  }

  get batches(): Buffer[] {
    return this.#entries.map(({ batch }) => batch)
  }

  get sizeBytes(): number {
    return this.#entries.reduce((sum, { batch }) => sum + batch.length, 0)
  }

  get lastStableOffset(): bigint {
    const open = this.#entries.find(
      (entry) =>
        isInTransaction(entry) &&
        (entry.outcome?.markerOffset ?? this.highWatermark) >= this.highWatermark,
    )
    return min(this.highWatermark, open?.header.baseOffset ?? this.highWatermark)
  }

  /** The records that a read_committed consumer of the whole log would see. */
  *decidedRecords(): Generator<{ key: Buffer | null; value: Buffer | null }> {
    for (const entry of this.#entries.filter(isVisible)) yield* recordsOf(entry.batch, entry.header)
  }

  async open(): Promise<boolean> {
    return true
  }

  epochOf(offset: bigint): number {
    return this.#epochs[Number(offset)] ?? this.#epochs.at(-1) ?? -1
  }

  limitCompaction(offset: bigint | undefined): void {
    this.compactionLimit = offset
  }

  async read(offset: bigint): Promise<Buffer> {
    if (this.readMs > 0) await this.#clock.sleep(this.readMs)
    this.batchesRead++
    return this.#entries.find(({ header }) => header.lastOffset >= offset)?.batch ?? Buffer.alloc(0)
  }

  async readCommitted(offset: bigint): Promise<CommittedBatches | undefined> {
    const upTo = this.lastStableOffset
    if (offset >= upTo) return undefined
    const entries = this.#entries
      .filter(({ header }) => header.lastOffset >= offset && header.baseOffset < upTo)
      .slice(0, 5)
    const endOffset = (entries.at(-1)?.header.lastOffset ?? upTo - 1n) + 1n
    return { batches: entries.filter(isVisible).map(({ batch }) => batch), endOffset }
  }

  append(batch: Buffer): bigint | undefined {
    if (!this.isLeading) return undefined
    assignOffset(batch, 0, { baseOffset: this.logEndOffset, leaderEpoch: this.leaderEpoch })
    const header = readBatchHeader(batch)
    const marker = isControl(header.attributes) ? decodeMarker(batch, header) : undefined
    for (const entry of marker === undefined ? [] : this.#entries.filter(isInTransaction)) {
      if (entry.header.producerId === header.producerId)
        entry.outcome ??= { isCommit: marker?.isCommit === true, markerOffset: header.baseOffset }
    }
    this.#entries.push({ batch, header })
    this.logEndOffset = header.lastOffset + 1n
    while (this.#epochs.length < this.logEndOffset) this.#epochs.push(this.leaderEpoch)
    if (this.autoCommit) this.commit()
    return this.logEndOffset
  }

  appendMarker(marker: TransactionMarker): Result<bigint> {
    return this.append(encodeMarker(marker, 0n)) ?? kafkaErrors.NOT_LEADER_OR_FOLLOWER
  }

  whenCommitted(endOffset: bigint, done: (error: KafkaError | undefined) => void): void {
    if (endOffset <= this.highWatermark) done(undefined)
    else this.#waiters.push(done)
  }

  /** With an error, the waits end but nothing is committed. */
  commit(error?: KafkaError): void {
    if (error === undefined) this.highWatermark = this.logEndOffset
    for (const done of this.#waiters.splice(0)) done(error)
  }

  /** Drops the last batches, committed or not, but none that compaction has passed. */
  truncate(batches: number): void {
    const first = this.#entries.at(-batches)?.header.baseOffset
    if (first === undefined || first < this.compactedOffset) return
    this.#entries = this.#entries.slice(0, -batches)
    for (const entry of this.#entries)
      if (entry.outcome !== undefined && entry.outcome.markerOffset >= first) delete entry.outcome
    this.#epochs.length = Number(first)
    this.logEndOffset = first
    this.highWatermark = min(this.highWatermark, first)
    this.compactableOffset = min(this.compactableOffset, first)
    this.truncationCount++
  }

  /** Removes the batches without a live record, tombstones included. Rolls a segment first. */
  compact({ ignoresLimit = false } = {}): void {
    const limit = ignoresLimit ? undefined : this.compactionLimit
    const endOffset = min(this.lastStableOffset, limit ?? this.logEndOffset)
    this.compactableOffset = this.logEndOffset
    if (endOffset <= this.compactedOffset) return
    const cleaned = this.#entries.filter(({ header }) => header.baseOffset < endOffset)
    const records = (entry: Entry) => [...recordsOf(entry.batch, entry.header)]
    const latest = new Map<string, Entry>()
    for (const entry of cleaned.filter(isVisible))
      for (const { key } of records(entry)) latest.set(String(key), entry)
    // A tombstone stays while an older record of its key does.
    const retainedKeys = new Set<string>()
    const isObsolete = (entry: Entry) => {
      if (!cleaned.includes(entry) || isControl(entry.header.attributes)) return false
      const isLive = records(entry).some(
        ({ key, value }) =>
          latest.get(String(key)) === entry && (value !== null || retainedKeys.has(String(key))),
      )
      if (isLive) for (const { key } of records(entry)) retainedKeys.add(String(key))
      return !isLive
    }
    this.#entries = this.#entries.filter((entry) => !isObsolete(entry))
    this.compactedOffset = endOffset
  }

  /** Starts a coordinator in a new leader epoch. */
  lead<C extends CoordinatorCore<R>, R, S>(options: {
    core: C
    codec: RecordCodec<R, S>
    onFailed: (error: unknown, phase: string) => void
    storage?: CheckpointStorage
    checkpoint?: Checkpoint<R, S>
    capacityBytes?: number
    /** Replaces a cache of `capacityBytes` for this coordinator alone. */
    cache?: StateCache
  }): CoordinatorRuntime<C, R, S> {
    const clock = this.#clock
    const { storage = memoryStorage(clock), capacityBytes = 1 << 20 } = options
    const shared = { ...options, log: this, storage, clock, logger: silentLogger }
    const limits = { capacityBytes, maxPinnedBytes: Number.POSITIVE_INFINITY }
    this.leaderEpoch++
    const runtime: CoordinatorRuntime<C, R, S> = new CoordinatorRuntime({
      ...shared,
      checkpoint: options.checkpoint ?? new Checkpoint({ ...shared, minTailBytes: 1 << 20 }),
      cache: options.cache ?? new StateCache({ ...limits, shards: () => [runtime], clock }),
      slicer: storage.slicer,
      isOverLimit: () => false,
      onBlocked: () => {},
    })
    return runtime
  }
}

function isInTransaction({ header: { attributes } }: Entry): boolean {
  return isTransactional(attributes) && !isControl(attributes)
}

function isVisible(entry: Entry): boolean {
  if (isControl(entry.header.attributes)) return false
  return !isInTransaction(entry) || entry.outcome?.isCommit === true
}
