/**
 * Keeps part of a directory's disk, the *reserve*, free of records, because freeing space itself
 * takes space: a deletion writes metadata and a checkpoint first.
 *
 * Every append must be *admitted*, and the disk counts as *full* once only the reserve is left. If
 * another process uses that up, the broker shrinks its ballast. See
 * docs/reference/BROKER-RESOURCES.md.
 */
import {
  type Clock,
  type FileSystem,
  FileSystemError,
  type Logger,
  type Random,
  sleep,
  type Timer,
} from '@naru/base'
import { Ballast } from './ballast.ts'

export interface DiskReserveOptions {
  readonly path: string
  /** Must report ENOSPC rather than wait for this reserve. */
  readonly fileSystem: FileSystem
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** `naru.log.dir.reserved.bytes`. -1 derives it from the size of the disk. */
  readonly reservedBytes: number
  /** Whether the named log may use half of the reserve. */
  readonly isPrivileged: (logName: string) => boolean
}

/** A log, or another writer whose bytes reach the file system some time after their admission. */
export interface SpaceConsumer {
  readonly name: string
  readonly unwrittenBytes: number
}

const pollIntervalMs = 1_000
const retryBackoffMs = 200
const defaultReserve = { share: 0.05, minBytes: 4 << 20, maxBytes: 256 << 20 }
/** The margin, in default reserves. It absorbs the writes of the time that freeing space takes. */
const reservesPerMargin = 4
const maxBallastBytes = 16 << 20
/** Free space for a LevelDB write: enough to flush a memtable, or at least to extend its log. */
const headroom = { targetBytes: 2 << 20, minBytes: 256 << 10 }
/** The smallest append may allocate a block. */
const blockBytes = 4_096

export class DiskReserve {
  readonly path: string
  readonly #options: DiskReserveOptions
  readonly #ballast: Ballast
  readonly #consumers = new Set<SpaceConsumer>()
  readonly #listeners = new Set<() => void>()
  readonly #shortageListeners = new Set<() => void>()
  #reservedBytes = 0
  #marginBytes = 0
  /** Usable bytes above the reserve at the last measurement. */
  #unreservedBytes = Number.POSITIVE_INFINITY
  /** Bytes admitted since the last measurement began. */
  #admittedBytes = 0
  /** Bytes admitted to privileged logs since the disk became full. */
  #privilegedBytes = 0
  #isFull = false
  /** A write has failed since the last poll. Quotas and inodes run out while bytes look free. */
  #hasWriteFailed = false
  #isRunning = false
  #measuring: Promise<void> | undefined
  #polling: Promise<void> | undefined
  #timer: Timer | undefined

  constructor(options: DiskReserveOptions) {
    this.path = options.path
    this.#options = options
    this.#ballast = new Ballast(options.fileSystem, options.path)
  }

  /** Whether records are being rejected. */
  get isFull(): boolean {
    return this.#isFull
  }

  /** Whether even privileged logs are being rejected. */
  get isExhausted(): boolean {
    return this.#privilegedBytes > this.#reservedBytes / 2
  }

  /** Estimated usable bytes above the reserve. Negative within it. */
  get availableBytes(): number {
    return this.#unreservedBytes - this.#admittedBytes
  }

  /** The space above the reserve that tiered topics keep free by deleting uploaded segments. */
  get marginBytes(): number {
    return this.#marginBytes
  }

  /** How much of the margin is used. Negative if none is. */
  get shortfallBytes(): number {
    return this.#marginBytes - this.availableBytes
  }

  /** Creates the ballast and starts to monitor the disk. */
  async start(): Promise<void> {
    this.#isRunning = true
    await this.#measure()
    this.#polling = this.#poll()
  }

  /** Writes that wait for space fail from now on, so that shutdown cannot hang. */
  async stop(): Promise<void> {
    this.#isRunning = false
    this.#timer?.cancel()
    await this.#polling
  }

  /** Calls `listener` every second while the disk is full, and once more when it has recovered. */
  watch(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Calls `listener` after each measurement that finds a shortfall. */
  watchShortage(listener: () => void): void {
    this.#shortageListeners.add(listener)
  }

  /** Measures now, to notice before the next poll that another process has filled the disk. */
  refresh(): Promise<void> {
    return this.#measure()
  }

  /** Accounts for `bytes` that `consumer` is about to write. False if it must not write them. */
  admit(consumer: SpaceConsumer, bytes: number): boolean {
    if (bytes > this.availableBytes) this.#setFull(true)
    if (this.#isFull) {
      if (this.isExhausted || !this.#options.isPrivileged(consumer.name)) return false
      this.#privilegedBytes += bytes
    }
    // Also measure between polls: other directories and processes may write to the same disk.
    if (this.#admittedBytes > this.#reservedBytes / 8) void this.#measure()
    this.#admittedBytes += this.#consumers.has(consumer) ? bytes : bytes + blockBytes
    this.#consumers.add(consumer)
    return true
  }

  /**
   * Reserves space for a background copy until the returned function is called. Written bytes are
   * double-counted until then, so twice the size must be available to avoid rejecting producers.
   */
  claim(bytes: number): (() => void) | undefined {
    const copy = { name: '', unwrittenBytes: bytes }
    if (this.availableBytes < 2 * bytes || !this.admit(copy, bytes)) return undefined
    return () => {
      copy.unwrittenBytes = 0
    }
  }

  /** After ENOSPC: frees ballast or backs off. Resolves with whether to retry the write. */
  async reclaimSpace(): Promise<boolean> {
    this.#hasWriteFailed = true
    this.#setFull(true)
    if (await this.#ballast.shrink()) return true
    if (this.#isRunning) await sleep(this.#options.clock, retryBackoffMs)
    return this.#isRunning
  }

  /** Frees space ahead of a write that cannot be retried after ENOSPC. */
  async ensureHeadroom(): Promise<void> {
    for (;;) {
      const space = await this.#diskSpace()
      if (space === undefined || space.usableBytes >= headroom.targetBytes) return
      const isCritical = space.usableBytes < headroom.minBytes
      if (!(await (isCritical ? this.reclaimSpace() : this.#ballast.shrink()))) return
    }
  }

  async #poll(): Promise<void> {
    await this.#measure()
    const wasFull = this.#isFull
    if (!this.#hasWriteFailed) await this.#recover().catch(ignoreFileSystemError)
    this.#hasWriteFailed = false
    if (!this.#isRunning) return
    if (wasFull || this.#isFull) for (const listener of this.#listeners) listener()
    this.#timer = this.#options.clock.setTimer(pollIntervalMs, () => {
      this.#polling = this.#poll()
    })
  }

  /** Restores the ballast and accepts records again, with a margin against flapping. */
  async #recover(): Promise<void> {
    const wasFull = this.#isFull
    const ballastBytes = Math.min(this.#reservedBytes, maxBallastBytes)
    const missingBytes = Math.max(0, ballastBytes - (await this.#ballast.sizeBytes()))
    if (this.availableBytes < missingBytes + ballastBytes / 4) return
    this.#admittedBytes += missingBytes
    if (missingBytes > 0) await this.#ballast.growTo(ballastBytes, this.#options.random)
    if (wasFull) this.#setFull(false)
  }

  #measure(): Promise<void> {
    this.#measuring ??= this.#readSpace().finally(() => {
      this.#measuring = undefined
    })
    return this.#measuring
  }

  async #readSpace(): Promise<void> {
    const admittedBefore = this.#admittedBytes
    let pendingBytes = 0
    for (const consumer of this.#consumers) {
      const { unwrittenBytes } = consumer
      if (unwrittenBytes === 0) this.#consumers.delete(consumer)
      else pendingBytes += unwrittenBytes + blockBytes
    }
    const space = await this.#diskSpace()
    this.#admittedBytes -= admittedBefore
    if (space === undefined) return
    const { reservedBytes } = this.#options
    this.#reservedBytes = reservedBytes < 0 ? defaultReservedBytes(space.totalBytes) : reservedBytes
    this.#unreservedBytes = space.usableBytes - pendingBytes - this.#reservedBytes
    this.#marginBytes = reservesPerMargin * defaultReservedBytes(space.totalBytes)
    if (space.usableBytes < this.#reservedBytes) this.#setFull(true)
    if (this.shortfallBytes > 0) for (const listener of this.#shortageListeners) listener()
  }

  /** Undefined if unknown: some FUSE file systems report a size of zero. */
  async #diskSpace(): Promise<{ totalBytes: number; usableBytes: number } | undefined> {
    const space = await this.#options.fileSystem.diskSpace(this.path).catch(ignoreFileSystemError)
    return space?.totalBytes === 0 ? undefined : space
  }

  #setFull(isFull: boolean): void {
    if (this.#isFull === isFull) return
    this.#isFull = isFull
    this.#privilegedBytes = 0
    const fields = { directory: this.path, reservedBytes: this.#reservedBytes }
    if (isFull) this.#options.logger.error('log-directory-full', fields)
    else this.#options.logger.info('log-directory-writable', fields)
  }
}

function defaultReservedBytes(totalBytes: number): number {
  const { share, minBytes, maxBytes } = defaultReserve
  return Math.min(Math.max(Math.floor(totalBytes * share), minBytes), maxBytes)
}

/** A failed disk is detected by the writes of its logs, not by monitoring. */
function ignoreFileSystemError(error: unknown): undefined {
  if (!(error instanceof FileSystemError)) throw error
  return undefined
}
