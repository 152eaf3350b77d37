/**
 * The write-ahead journal of one log directory.
 *
 * Appends reach the partitions' segment files without a sync, so a power failure can lose them. The
 * journal has the durable copy. Its unit is the round, which `GroupCommit` writes, and rounds have
 * consecutive LSNs. The journal reuses a small set of files. A round is *retained* until a
 * checkpoint has synced the segments that it wrote to and calls `release`. When no file has room
 * and none can be added, appends wait for that.
 *
 * Invariant: a file is never overwritten while it has a retained round, and only durable rounds are
 * released. Every confirmed round is therefore in the journal or in synced segments.
 *
 * Example: file 0 has the rounds 1-40, and file 1 has 41-60. `release(30)` frees nothing, because
 * recovery still needs 30-40. `release(45)` frees file 0, which can take new rounds once file 1 is
 * full. See docs/internals/JOURNAL.md.
 */
import { assert, max, TransientSet } from '@naru/base'
import type { ReplayRange } from './checkpoint.ts'
import type { JournalFile, JournalFiles } from './journal-files.ts'
import { type JournalLimits, journalLimits } from './journal-limits.ts'
import { encodeRound, type PlannedEntry, roundSize } from './journal-round.ts'
import type { RetainedRounds } from './retained-rounds.ts'

export const maxRoundsInFlight = 2
const wasmPageBytes = 65_536

/** Node provides this global, but only the DOM library declares its type. */
declare const WebAssembly: { Memory: new (size: { initial: number }) => { buffer: ArrayBuffer } }

export interface JournalOptions {
  readonly files: JournalFiles
  /** Files that contain retained rounds. */
  readonly used: readonly JournalFile[]
  /** The locations of the retained rounds, including those from before the last restart. */
  readonly retained: RetainedRounds
  /** Regenerated at each startup, to detect stale rounds in reused files. */
  readonly runId: Buffer
  readonly maxFileBytes: number
  readonly maxFileCount: number
}

export class Journal {
  readonly #options: JournalOptions
  readonly #buffers: Buffer[] = []
  #current: { file: JournalFile; position: number } | undefined
  /** Files that contain retained rounds, excluding the current file. */
  #used: JournalFile[]
  #durableLsn: bigint
  readonly #completed = new TransientSet<bigint>()
  #writtenBytes = 0
  #growing: Promise<void> | undefined
  #growthError: unknown
  #isDiskFull = false
  /** Set by the owner. Called when a file is released or added. */
  onCapacityAvailable: (() => void) | undefined

  constructor(options: JournalOptions) {
    this.#options = options
    this.#used = [...options.used]
    this.#durableLsn = options.retained.nextLsn - 1n
    for (let i = 0; i < maxRoundsInFlight; i++) this.#buffers.push(alignedBuffer(1 << 20))
  }

  get runId(): Buffer {
    return this.#options.runId
  }

  get nextLsn(): bigint {
    return this.#options.retained.nextLsn
  }

  /** All rounds up to this LSN are durable. */
  get durableLsn(): bigint {
    return this.#durableLsn
  }

  /** Total bytes written since startup. */
  get writtenBytes(): number {
    return this.#writtenBytes
  }

  get limits(): JournalLimits {
    const { files, maxFileBytes, maxFileCount } = this.#options
    return journalLimits(files, {
      maxFileBytes,
      maxFileCount: this.#isDiskFull ? files.count : maxFileCount,
    })
  }

  /**
   * Returns the rounds that recovery must replay, given that all rounds below `lsn` are flushed.
   */
  replayRangeFrom(lsn: bigint): ReplayRange {
    const { retained, runId } = this.#options
    const firstLsn = max(lsn, retained.startLsn)
    const { file, position = 0 } = this.#current ?? {}
    const next = { lsn: this.nextLsn, fileNumber: file?.number ?? 0, position }
    const first = firstLsn < this.nextLsn ? retained.locationOf(firstLsn) : next
    return {
      previousRuns: retained.previousRunsFrom(lsn),
      runId,
      first,
      durableLsn: this.#durableLsn,
    }
  }

  /**
   * Whether a round with these entries fits. If not, `onCapacityAvailable` fires later. Throws if
   * the round can never fit.
   */
  hasCapacity(entries: readonly PlannedEntry[]): boolean {
    if (this.#growthError !== undefined) throw this.#growthError
    const bytes = roundSize(entries)
    if (this.#findSpace(bytes) !== undefined) return true
    this.#maybeGrow(bytes)
    return false
  }

  /**
   * Writes one round and resolves when it is durable. Rounds may complete out of order, but
   * `durableLsn` advances in order.
   */
  async write(entries: readonly PlannedEntry[]): Promise<bigint> {
    const lengthBytes = roundSize(entries)
    const cursor = this.#findSpace(lengthBytes)
    assert(cursor !== undefined, () => `Journal has no space for a round of ${lengthBytes} bytes`)
    const buffer = this.#acquireBuffer(lengthBytes)
    const location = {
      lsn: this.nextLsn,
      fileNumber: cursor.file.number,
      position: cursor.position,
    }
    this.#options.retained.add(location)
    encodeRound(
      buffer,
      { ...location, runId: this.runId, durableLsn: this.#durableLsn, lengthBytes },
      entries,
    )
    cursor.position += lengthBytes
    this.#writtenBytes += lengthBytes
    await cursor.file.file.write(buffer.subarray(0, lengthBytes), location.position)
    this.#buffers.push(buffer)
    this.#complete(location.lsn)
    return location.lsn
  }

  /**
   * Frees the files whose rounds are all below `lsn`. A durable checkpoint must already cover them.
   */
  release(lsn: bigint): void {
    assert(
      lsn <= this.#durableLsn + 1n,
      () => `Cannot release rounds below ${lsn}: the durable LSN is ${this.#durableLsn}`,
    )
    const { retained, files } = this.#options
    if (!retained.release(lsn)) return
    const free = this.#used.filter((file) => !retained.usesFile(file.number))
    for (const file of free) files.release(file)
    this.#used = this.#used.filter((file) => !free.includes(file))
    this.onCapacityAvailable?.()
  }

  async close(): Promise<void> {
    await this.#growing
    await this.#options.files.close()
  }

  #complete(lsn: bigint): void {
    assert(lsn > this.#durableLsn, () => `Round ${lsn} became durable twice`)
    this.#completed.add(lsn)
    while (this.#completed.delete(this.#durableLsn + 1n)) this.#durableLsn++
  }

  #findSpace(bytes: number): { file: JournalFile; position: number } | undefined {
    const current = this.#current
    if (current !== undefined && current.position + bytes <= current.file.sizeBytes) return current
    const file = this.#options.files.acquire(bytes)
    if (file === undefined) return this.#tryRewind(bytes)
    assert(
      !this.#options.retained.usesFile(file.number),
      () => `Cannot reuse journal file ${file.number}: recovery needs its rounds`,
    )
    if (current !== undefined) this.#used.push(current.file)
    this.#current = { file, position: 0 }
    if (this.#options.files.freeCount === 0) this.#maybeGrow(0)
    return this.#current
  }

  /** Rewinds the current file, if it is large enough and holds no retained rounds. */
  #tryRewind(bytes: number): { file: JournalFile; position: number } | undefined {
    const current = this.#current
    if (current === undefined || bytes > current.file.sizeBytes) return undefined
    if (this.#options.retained.usesFile(current.file.number)) return undefined
    current.position = 0
    return current
  }

  /** Adds a file in the background when none is free, or when a round exceeds every file. */
  #maybeGrow(neededBytes: number): void {
    const { files, maxFileBytes, maxFileCount } = this.#options
    const tooSmall = neededBytes > files.largestBytes
    if (this.#growing !== undefined) return
    if (!tooSmall && files.count >= maxFileCount) return
    const bytes = Math.max(Math.min(files.largestBytes * 2, maxFileBytes), neededBytes)
    this.#growing = (tooSmall ? files.grow(bytes) : files.growIfSpaceAllows(bytes)).then(
      () => {
        this.#growing = undefined
        this.#isDiskFull = false
        this.onCapacityAvailable?.()
      },
      (error: unknown) => {
        this.#growing = undefined
        this.#isDiskFull = true
        // Appends can wait for a file to be released, unless the round exceeds every file.
        if (!tooSmall) return
        this.#growthError = error
        this.onCapacityAvailable?.()
      },
    )
  }

  #acquireBuffer(bytes: number): Buffer {
    const buffer = this.#buffers.pop()
    assert(buffer !== undefined, () => `More than ${maxRoundsInFlight} rounds in flight`)
    return buffer.length >= bytes ? buffer : alignedBuffer(bytes)
  }
}

/** Direct writes need page-aligned memory, which `Buffer.alloc` does not guarantee. */
function alignedBuffer(bytes: number): Buffer {
  const pages = Math.ceil(bytes / wasmPageBytes)
  return Buffer.from(new WebAssembly.Memory({ initial: pages }).buffer)
}
