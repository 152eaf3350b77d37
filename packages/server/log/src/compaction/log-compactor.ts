/**
 * Compacts the closed segments of one log in two passes: find the latest dirty record of each key,
 * then copy the retained records. Runs in a worker thread, so it may use blocking I/O.
 */
import {
  assert,
  type Clock,
  DecodeError,
  type File,
  type FileSystem,
  FileSystemError,
  sleep,
  TimeSlicer,
} from '@naru/base'
import {
  type BatchHeader,
  emptiedBatch,
  hasDeleteHorizon,
  isControl,
  isTransactional,
  producerResetMarker,
  type RecordView,
  retainRecords,
} from '@naru/records'
import type { DiskTurns } from '../resources/background-queue.ts'
import { AbortedBatches } from '../transactions/aborted-batches.ts'
import {
  type CompactionRequest,
  type Compactor,
  CompactorClosed,
  type RewrittenSegment,
  type SegmentFile,
  type SkippedBatch,
} from './compactor.ts'
import { DedupeMap } from './dedupe-map.ts'
import { visitBatches } from './segment-batches.ts'
import { SegmentWriter } from './segment-writer.ts'
import { type CompactionStreamLimits, compactRecords, visitRecords } from './streamed-compaction.ts'

interface CompactionState {
  readonly request: CompactionRequest
  readonly disk: DiskTurns
  readonly limits: CompactionStreamLimits
  /** Covers the dirty records only. */
  readonly dedupeMap: DedupeMap
  /** Exclusive end offset of the records in `dedupeMap`. */
  end: number
  /** Ordinal in `dedupeMap` of the next dirty record that the rewrite pass visits. */
  nextOrdinal: number
  readonly producerBatchOffsets: ReadonlySet<bigint>
  /** By producer id. */
  readonly markerEpochs: ReadonlyMap<bigint, number>
  readonly aborted: AbortedBatches
  /** Producers of which the rewrite pass has seen a transactional batch, but not yet its marker. */
  readonly openTransactions: Set<bigint>
  /** The dirty batches that failed to decode, by base offset, with the ordinal after their keys. */
  readonly undecodable: Map<bigint, { readonly reason: string; readonly nextOrdinal: number }>
  /** The first batch that the rewrite pass has skipped. */
  skipped?: SkippedBatch
}

export class LogCompactor implements Compactor {
  readonly #fileSystem: FileSystem
  readonly #clock: Clock
  readonly #reclaim: CompactionStreamLimits['reclaim']
  #log: CompactionState | undefined
  #isClosed = false

  constructor(fileSystem: FileSystem, clock: Clock, reclaim?: () => Promise<void>) {
    this.#reclaim = reclaim
    this.#fileSystem = fileSystem
    this.#clock = clock
  }

  async begin(request: CompactionRequest, disk: DiskTurns): Promise<bigint> {
    const { maxKeyBytes: maxBytes, loadFactor, maxHeldBytes } = request.limits
    this.#log = undefined
    const dedupeMap = new DedupeMap({ maxBytes, loadFactor, seed: Buffer.from(request.seed) })
    const log: CompactionState = {
      request,
      disk,
      limits: { maxHeldBytes, slicer: new TimeSlicer(this.#clock), reclaim: this.#reclaim },
      dedupeMap,
      end: 0,
      nextOrdinal: 0,
      producerBatchOffsets: new Set(request.producerBatchOffsets),
      markerEpochs: epochsById(request.markerEpochs),
      aborted: new AbortedBatches(request.aborted),
      openTransactions: new Set(),
      undecodable: new Map(),
    }
    this.#log = log
    for (const segment of request.dirty) {
      const isComplete = await this.#read(segment, (batch, header) => indexKeys(log, batch, header))
      if (!isComplete) break
    }
    return BigInt(log.end)
  }

  async rewrite(sources: readonly SegmentFile[], target: string): Promise<RewrittenSegment> {
    const log = this.#current
    const { limits, indexIntervalBytes } = log.request
    const { baseOffset } = sources[0] as SegmentFile
    await this.#fileSystem.remove(target)
    const file = await this.#fileSystem.open(target, 'create')
    try {
      const bufferBytes = Math.ceil(limits.bufferBytes / 2)
      const writer = new SegmentWriter(file, log.disk, {
        baseOffset,
        bufferBytes,
        indexIntervalBytes,
      })
      const visit = async (batch: Buffer, header: BatchHeader) => {
        await compactBatch(log, writer, { batch, header })
        return !writer.isFull
      }
      for (const source of sources) await this.#read(source, visit, () => writer.maybeSync())
      if (writer.isFull) throw new FileSystemError('EFBIG', 'write', target)
      await writer.finish()
      await this.#inheritModifiedTime(sources, target)
      return { ...toRewrittenSegment(writer), skipped: log.skipped }
    } finally {
      await file.close()
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#log = undefined
  }

  get #current(): CompactionState {
    if (this.#isClosed) throw new CompactorClosed()
    assert(this.#log !== undefined, 'No compaction in progress: begin() must be called first')
    return this.#log
  }

  /** Retention dates records without timestamps by their file, so a rewrite must not renew it. */
  async #inheritModifiedTime(sources: readonly SegmentFile[], target: string): Promise<void> {
    const stat = await this.#fileSystem.stat((sources.at(-1) as SegmentFile).path)
    if (stat !== undefined) await this.#fileSystem.setModifiedTime(target, stat.modifiedMs)
  }

  /** Scans a segment at the throttled rate. Returns false if `visit` stopped the scan. */
  async #read(
    segment: SegmentFile,
    visit: (batch: Buffer, header: BatchHeader) => Promise<boolean>,
    afterRead = async () => {},
  ): Promise<boolean> {
    const { request, disk } = this.#current
    const { bufferBytes, maxBytesPerSecond } = request.limits
    const file: File = await this.#fileSystem.open(segment.path, 'read')
    let isComplete = true
    let dueMs = this.#clock.monotonic()
    try {
      await visitBatches(file, segment, {
        disk,
        bufferBytes: Math.ceil(bufferBytes / 2),
        visit: async (batch, header) => {
          isComplete = await visit(batch, header)
          return isComplete
        },
        afterRead: async (bytes) => {
          await afterRead()
          dueMs += (bytes / maxBytesPerSecond) * 1_000
          const aheadMs = dueMs - this.#clock.monotonic()
          if (aheadMs >= 1) await sleep(this.#clock, aheadMs)
          if (this.#isClosed) throw new CompactorClosed()
        },
      })
    } finally {
      await file.close()
    }
    return isComplete
  }
}

/**
 * Returns false when the dedupe map is full; the remaining records wait for the next compaction.
 */
async function indexKeys(
  log: CompactionState,
  batch: Buffer,
  header: BatchHeader,
): Promise<boolean> {
  if (header.baseOffset >= log.request.endOffset) return false
  const base = Number(header.baseOffset)
  const cleanOffset = Number(log.request.cleanOffset)
  let hasCapacity = true
  const indexRecord = ({ bytes, offsetDelta, keyStart, keyEnd }: RecordView) => {
    // A batch can have more keys than the map holds, so a pass may begin inside it.
    if (!hasCapacity || keyStart < 0 || base + offsetDelta < cleanOffset) return
    hasCapacity = log.dedupeMap.add(bytes, { from: keyStart, to: keyEnd })
    if (!hasCapacity) log.end = base + offsetDelta
  }
  const shouldIndex =
    !isClean(log, header) && !isControl(header.attributes) && !isAborted(log, header)
  try {
    if (shouldIndex) await visitRecords(batch, header, log.limits, indexRecord)
  } catch (error) {
    const nextOrdinal = log.dedupeMap.recordCount
    log.undecodable.set(header.baseOffset, { reason: reasonOf(error), nextOrdinal })
  }
  if (hasCapacity) log.end = Number(header.lastOffset) + 1
  return hasCapacity
}

function isAborted({ aborted }: CompactionState, header: BatchHeader): boolean {
  return isTransactional(header.attributes) && aborted.transactionOf(header) !== undefined
}

/** Whether the tombstones or the marker of a batch may be removed. */
function hasExpired({ request }: CompactionState, header: BatchHeader): boolean {
  if (request.hasLaggingReplica) return false
  return hasDeleteHorizon(header.attributes) && header.baseTimestamp <= request.nowMs
}

function isClean({ request }: CompactionState, { lastOffset }: BatchHeader): boolean {
  return lastOffset < request.cleanOffset
}

async function compactBatch(
  log: CompactionState,
  writer: SegmentWriter,
  { batch, header }: { batch: Buffer; header: BatchHeader },
): Promise<void> {
  const retained =
    Number(header.baseOffset) >= log.end ? batch : await filterBatch(log, batch, header)
  if (retained !== undefined) writer.retain(retained)
  else if (log.producerBatchOffsets.has(header.baseOffset)) writer.retain(emptiedBatch(header))
  else writer.drop(header)
}

/** Returns undefined if no record is retained. */
async function filterBatch(
  log: CompactionState,
  batch: Buffer,
  header: BatchHeader,
): Promise<Buffer | undefined> {
  const { nowMs, deleteRetentionMs } = log.request
  const deleteHorizonMs = Number.isFinite(nowMs)
    ? BigInt(nowMs) + BigInt(deleteRetentionMs)
    : undefined
  if (isControl(header.attributes)) {
    if (isMarkerNeeded(log, header)) return batch
    const shouldRetain = () => !hasExpired(log, header)
    return retainRecords(batch, header, { shouldRetain, deleteHorizonMs })
  }
  if (isTransactional(header.attributes)) log.openTransactions.add(header.producerId)
  if (isAborted(log, header)) return undefined
  const skip = (reason: string) => {
    log.skipped ??= { offset: header.baseOffset, reason }
    return batch
  }
  const failure = log.undecodable.get(header.baseOffset)
  if (failure !== undefined) {
    log.nextOrdinal = failure.nextOrdinal
    return skip(failure.reason)
  }
  const filter = { shouldRetain: recordFilter(log, header), deleteHorizonMs }
  try {
    return await compactRecords(batch, header, log.limits, filter)
  } catch (error) {
    return skip(reasonOf(error))
  }
}

/** A marker expires like a tombstone, once an earlier pass has removed its whole transaction. */
function isMarkerNeeded(log: CompactionState, { producerId, producerEpoch }: BatchHeader): boolean {
  // Without the reset marker, a new replica would rebuild the producer state of a mirror's source.
  if (producerId === producerResetMarker.producerId) return true
  const hasBatches = log.openTransactions.delete(producerId)
  return hasBatches || log.markerEpochs.get(producerId) === producerEpoch
}

function epochsById(pairs: BigInt64Array): Map<bigint, number> {
  const epochs = new Map<bigint, number>()
  for (let i = 0; i < pairs.length; i += 2) epochs.set(pairs[i] as bigint, Number(pairs[i + 1]))
  return epochs
}

/** Retains the latest record of each key, except for expired tombstones. */
function recordFilter(log: CompactionState, header: BatchHeader): (record: RecordView) => boolean {
  const { dedupeMap } = log
  const base = Number(header.baseOffset)
  const cleanOffset = Number(log.request.cleanOffset)
  const mayDeleteSkipped = log.request.hasSkippedBatch || log.skipped !== undefined
  const isExpired = !mayDeleteSkipped && hasExpired(log, header)
  return ({ bytes, offsetDelta, keyStart, keyEnd, isTombstone }) => {
    if (base + offsetDelta >= log.end) return true
    if (keyStart < 0) return false
    const isCleanRecord = base + offsetDelta < cleanOffset
    const isLatest = isCleanRecord
      ? !dedupeMap.has(bytes, { from: keyStart, to: keyEnd })
      : dedupeMap.isLatest(log.nextOrdinal++)
    return isLatest && !(isTombstone && isExpired)
  }
}

/** Why an intact batch cannot be compacted, such as its size or codec. Rethrows any other error. */
function reasonOf(error: unknown): string {
  if (error instanceof DecodeError) return error.message
  throw error
}

function toRewrittenSegment({ segment }: SegmentWriter): RewrittenSegment {
  const { sizeBytes, indexes } = segment
  assert(indexes !== undefined, `Rewritten segment ${segment.baseOffset} has no indexes`)
  return { sizeBytes, offsetIndex: indexes.offset.bytes, timeIndex: indexes.time.bytes }
}
