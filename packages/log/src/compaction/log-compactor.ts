/**
 * Compacts the closed segments of one log: notes which of the records that came since the last time are the newest of their keys, then
 * writes anew what stays. Runs in a thread of its own, where it may read and write without giving others a turn.
 */
import {
  assert,
  type Clock,
  DecodeError,
  type File,
  type FileSystem,
  FileSystemError,
  pause,
} from '@naru/base'
import {
  type BatchHeader,
  emptiedBatch,
  hasDeleteHorizon,
  isControl,
  type RecordPlace,
  retainRecords,
  visitRecords,
} from '@naru/records'
import {
  type CompactionRequest,
  type Compactor,
  CompactorClosed,
  type RewrittenSegment,
  type SegmentFile,
} from './compactor.ts'
import { NewestRecords } from './newest-records.ts'
import { visitBatches } from './segment-batches.ts'
import { SegmentWriter } from './segment-writer.ts'

interface LogInWork {
  readonly request: CompactionRequest
  /** Of what was written since the last time. */
  readonly newest: NewestRecords
  /** Exclusive end of the records that were noted. */
  end: number
  /** How many of them have been met again. */
  met: number
  readonly producedAt: ReadonlySet<bigint>
}

export class LogCompactor implements Compactor {
  readonly #fileSystem: FileSystem
  readonly #clock: Clock
  #log: LogInWork | undefined
  #isClosed = false

  constructor(fileSystem: FileSystem, clock: Clock) {
    this.#fileSystem = fileSystem
    this.#clock = clock
  }

  async begin(request: CompactionRequest): Promise<bigint> {
    const { keyBytesMax: bytesMax, loadFactor } = request.limits
    this.#log = undefined
    const newest = new NewestRecords({ bytesMax, loadFactor, seed: Buffer.from(request.seed) })
    const log = { request, newest, end: 0, met: 0, producedAt: new Set(request.producedAt) }
    this.#log = log
    for (const segment of request.dirty) {
      const isWhole = await this.#read(segment, (batch, header) => noteKeys(log, batch, header))
      if (!isWhole) break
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
      const writer = new SegmentWriter(file, { baseOffset, bufferBytes, indexIntervalBytes })
      const visit = (batch: Buffer, header: BatchHeader) => {
        compactBatch(log, writer, { batch, header })
        return !writer.isFull
      }
      for (const source of sources) await this.#read(source, visit, () => writer.sync())
      if (writer.isFull) throw new FileSystemError('EFBIG', 'write', target)
      await writer.finish()
      await this.#inheritModifiedTime(sources, target)
      return contentOf(writer)
    } finally {
      await file.close()
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#log = undefined
  }

  get #current(): LogInWork {
    if (this.#isClosed) throw new CompactorClosed()
    assert(this.#log !== undefined, 'No log is being compacted')
    return this.#log
  }

  /** Retention dates records without timestamps by their file, so a rewrite must not renew it. */
  async #inheritModifiedTime(sources: readonly SegmentFile[], target: string): Promise<void> {
    const newest = await this.#fileSystem.stat((sources.at(-1) as SegmentFile).path)
    if (newest !== undefined) await this.#fileSystem.setModifiedTime(target, newest.modifiedMs)
  }

  /** False when `visit` ended it. */
  async #read(
    segment: SegmentFile,
    visit: (batch: Buffer, header: BatchHeader) => boolean,
    afterRead = async () => {},
  ): Promise<boolean> {
    const { bufferBytes, bytesPerSecondMax } = this.#current.request.limits
    const file: File = await this.#fileSystem.open(segment.path, 'read')
    let isWhole = true
    let dueMs = this.#clock.monotonic()
    try {
      await visitBatches(file, segment, {
        bufferBytes: Math.ceil(bufferBytes / 2),
        visit: (batch, header) => {
          isWhole = visit(batch, header)
          return isWhole
        },
        afterRead: async (bytes) => {
          await afterRead()
          dueMs += (bytes / bytesPerSecondMax) * 1_000
          const aheadMs = dueMs - this.#clock.monotonic()
          if (aheadMs >= 1) await pause(this.#clock, aheadMs)
          if (this.#isClosed) throw new CompactorClosed()
        },
      })
    } finally {
      await file.close()
    }
    return isWhole
  }
}

/** False when there is no room for another key: what follows is compacted another time. */
function noteKeys(log: LogInWork, batch: Buffer, header: BatchHeader): boolean {
  const base = Number(header.baseOffset)
  let hasRoom = true
  const note = ({ bytes, offsetDelta, keyFrom, keyTo }: RecordPlace) => {
    if (!hasRoom || keyFrom < 0) return
    hasRoom = log.newest.note(bytes, { from: keyFrom, to: keyTo })
    if (!hasRoom) log.end = base + offsetDelta
  }
  const isToBeNoted = !isClean(log, header) && !isControl(header.attributes)
  if (isToBeNoted) ifReadable(() => visitRecords(batch, header, note))
  if (hasRoom) log.end = Number(header.lastOffset) + 1
  return hasRoom
}

function isClean({ request }: LogInWork, { lastOffset }: BatchHeader): boolean {
  return lastOffset < request.cleanOffset
}

function compactBatch(
  log: LogInWork,
  writer: SegmentWriter,
  { batch, header }: { batch: Buffer; header: BatchHeader },
): void {
  if (isControl(header.attributes) || Number(header.baseOffset) >= log.end) {
    writer.keep(batch)
    return
  }
  const { nowMs, deleteRetentionMs } = log.request
  const retention = {
    keeps: keeperOf(log, header),
    deleteHorizonMs: BigInt(nowMs) + BigInt(deleteRetentionMs),
  }
  const kept = ifReadable(() => ({ batch: retainRecords(batch, header, retention) })) ?? { batch }
  if (kept.batch !== undefined) writer.keep(kept.batch)
  else if (log.producedAt.has(header.baseOffset)) writer.keep(emptiedBatch(header))
  else writer.drop(header)
}

/** A record stays when it is the newest of its key; a tombstone goes some time after it was first met. */
function keeperOf(log: LogInWork, header: BatchHeader): (record: RecordPlace) => boolean {
  const { newest, request } = log
  const base = Number(header.baseOffset)
  const isDue = hasDeleteHorizon(header.attributes) && header.baseTimestamp <= BigInt(request.nowMs)
  const isOld = isClean(log, header)
  return ({ bytes, offsetDelta, keyFrom, keyTo, isTombstone }) => {
    if (base + offsetDelta >= log.end) return true
    if (keyFrom < 0) return false
    const isNewest = isOld
      ? !newest.has(bytes, { from: keyFrom, to: keyTo })
      : newest.isNewest(log.met++)
    return isNewest && !(isTombstone && isDue)
  }
}

/** What cannot be read although it is undamaged, as a codec that this version does not know, stays as it is. */
function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return undefined
  }
}

function contentOf({ segment }: SegmentWriter): RewrittenSegment {
  const { sizeBytes, indexes } = segment
  assert(indexes !== undefined, 'A segment that is written has its indexes')
  return { sizeBytes, offsetIndex: indexes.offset.bytes, timeIndex: indexes.time.bytes }
}
