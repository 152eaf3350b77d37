/**
 * Measures a disk with a probe every second. Unlike the writes of logs, probes are the same on
 * every broker and continue without load. The controller compares them, and demotes a slow or hung
 * disk. A disk that is merely busy must not be demoted, so the results exclude the wait behind the
 * broker's own work. See records 0013 and 0016 in docs/internals/decisions.
 */
import { type Clock, type FileSystem, FileSystemError, type Logger, type Timer } from '@naru/base'
import { join } from '../paths.ts'
import type { DiskQueue } from './disk-queue.ts'

const probeFileName = 'naru-probe'

const intervalMs = 1_000
/** The median of this many probes ignores a burst of flushes. */
const sampleCount = 5
const stallCheckMs = 250
const block = Buffer.alloc(4_096)
/** The controller demotes no disk below this latency. */
const slowDiskMs = 50
/** Work explains a slow probe only if a disk of 1 MB/s would need as long for it. */
const slowBytesPerMs = 1_000
/** The work that the kernel may add to background reads, however small they are. */
const readaheadBytes = 1 << 20
/** A probe is not stalled while a disk of 5 MB/s would still be writing what was ahead of it. */
const stalledBytesPerMs = 5_000
/** Half of the time after which a disk is hung, so a hang that all brokers share shows on each. */
const maxBusyWaitMs = 2_000
const maxPausedWrites = 3
/** A pause is costly on a slow disk, so its result is reused for this multiple of the latency. */
const reuseFactor = 10

export interface DiskProbeOptions {
  readonly directory: string
  /** Must report ENOSPC rather than wait for space, or a full disk would look hung. */
  readonly fileSystem: FileSystem
  /** Learns of the probe's flushes, so that it notices the stall of an idle disk too. */
  readonly disk: DiskQueue
  readonly clock: Clock
  readonly logger: Logger
}

export class DiskProbe implements Disposable {
  readonly #options: DiskProbeOptions
  /** Oldest first. */
  readonly #samplesMs = new Array<number>(sampleCount).fill(0)
  #stalledMs = 0
  /** The disk's total of background bytes when the previous probe began. */
  #backgroundBytes = 0
  #unloaded = { latencyMs: 0, expiresMs: 0 }
  /** The last probe failed, for another reason than a lack of space. */
  #isUnusable = false
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: DiskProbeOptions) {
    this.#options = options
    this.#schedule(intervalMs)
  }

  /** The median duration of the latest probes. */
  get latencyMs(): number {
    return this.#samplesMs.toSorted((a, b) => a - b)[sampleCount >> 1] as number
  }

  /**
   * How long the probe in flight has been waiting, without the pauses of this process. If the probe
   * file is unusable, the oldest operation of the directory stands in for it.
   */
  get stalledMs(): number {
    const otherMs = this.#isUnusable ? this.#options.disk.delayMs : 0
    return Math.max(this.#stalledMs, otherMs)
  }

  /** Does not wait for the probe in flight, which a hung disk would never complete. */
  [Symbol.dispose](): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #schedule(delayMs: number): void {
    if (this.#isStopped) return
    this.#timer = this.#options.clock.setTimer(delayMs, () => void this.#probe())
  }

  async #probe(): Promise<void> {
    const { clock } = this.#options
    const startMs = clock.monotonic()
    try {
      const latencyMs = await this.#measure()
      if (latencyMs !== undefined) this.#record(latencyMs, clock.monotonic() - startMs)
      this.#isUnusable = false
    } catch (error) {
      // A failed disk is detected by the writes of its logs, and a full one by its reserve.
      if (!(error instanceof FileSystemError)) throw error
      if (!error.isOutOfSpace) this.#markUnusable(error)
    }
    this.#schedule(Math.max(0, startMs + intervalMs - clock.monotonic()))
  }

  /** Undefined if the broker's own work left no chance to measure the disk. */
  async #measure(): Promise<number | undefined> {
    const { disk, clock } = this.#options
    const { flushingBytes, flushedBytes, background } = disk
    // Readahead outlasts the read that started it, so earlier background work counts too.
    const earlierBytes = this.#backgroundBytes
    this.#backgroundBytes = background.totalBytes
    const latencyMs = await this.#watchWrite()
    const writtenBytes = Math.max(flushingBytes, disk.flushedBytes - flushedBytes)
    const backgroundBytes = background.totalBytes - earlierBytes
    const workBytes = writtenBytes + backgroundBytes + (backgroundBytes > 0 ? readaheadBytes : 0)
    const mayBeBusy = workBytes >= latencyMs * slowBytesPerMs
    if (latencyMs < slowDiskMs || !mayBeBusy) return latencyMs
    if (clock.monotonic() < this.#unloaded.expiresMs) return this.#unloaded.latencyMs
    return this.#measureUnloaded()
  }

  /**
   * Measures with the broker's other work paused. The first write waits for what the device has
   * queued, as the paused work would have. The next one then has the disk to itself.
   *
   * A slow result is reused for long enough to get the broker demoted, so it takes a third write:
   * the second may have met work that no pause stops, such as a read that was thought to be cached.
   */
  async #measureUnloaded(): Promise<number | undefined> {
    const { disk, clock } = this.#options
    using _pause = disk.pause()
    let latencyMs = Number.POSITIVE_INFINITY
    let isDrained = false
    for (let count = 0; count < maxPausedWrites && latencyMs >= slowDiskMs; count++) {
      isDrained = disk.flushingBytes === 0
      latencyMs = Math.min(latencyMs, await this.#watchWrite())
    }
    if (latencyMs >= slowDiskMs && !isDrained) return undefined
    this.#unloaded = { latencyMs, expiresMs: clock.monotonic() + reuseFactor * latencyMs }
    return latencyMs
  }

  async #watchWrite(): Promise<number> {
    const { disk } = this.#options
    this.#countStall(stallCheckMs, expectedWaitMs(disk.flushingBytes))
    disk.background.addForeground(block.length)
    try {
      return await this.#timeWrite()
    } finally {
      disk.background.addForeground(-block.length)
      this.#timer?.cancel()
      this.#stalledMs = 0
    }
  }

  #markUnusable(error: FileSystemError): void {
    if (this.#isUnusable || this.#isStopped) return
    this.#isUnusable = true
    this.#samplesMs.fill(0)
    const { directory, logger } = this.#options
    const hint = `A slow disk will not be detected. Delete ${probeFileName}, or check the disk`
    logger.warn('disk-probe-failed', { directory, reason: error.message, hint })
  }

  /**
   * A long probe also stands for those that were due while it waited. Otherwise a disk that hangs
   * most of the time would have a good median.
   */
  #record(latencyMs: number, durationMs: number): void {
    const count = Math.min(Math.ceil(durationMs / intervalMs) || 1, sampleCount)
    this.#samplesMs.push(...new Array<number>(count).fill(latencyMs))
    this.#samplesMs.splice(0, count)
  }

  #countStall(waitedMs: number, expectedMs: number): void {
    this.#timer = this.#options.clock.setTimer(stallCheckMs, () => {
      if (waitedMs > expectedMs) this.#stalledMs = waitedMs
      this.#countStall(waitedMs + stallCheckMs, expectedMs)
    })
  }

  /**
   * A busy event loop delays every operation, so the result excludes the time of an operation that
   * takes the same path but does not wait for the disk.
   */
  async #timeWrite(): Promise<number> {
    const { directory, fileSystem, disk, clock } = this.#options
    const path = join(directory, probeFileName)
    // A link, symbolic or hard, shares data that the broker does not own.
    const status = await fileSystem.lstat(path)
    if (status !== undefined && (status.kind !== 'file' || status.linkCount > 1))
      throw new FileSystemError('EEXIST', 'open', path)
    if (this.#isStopped) return 0
    const file = await fileSystem.open(path, 'write')
    try {
      await file.write([block], 0)
      const startMs = clock.monotonic()
      const flush = file.datasync()
      const finishMs = (operation: Promise<unknown>) => operation.then(() => clock.monotonic())
      const [syncedMs, controlMs] = await Promise.all([
        finishMs(disk.track(flush)),
        finishMs(file.sizeBytes()),
      ])
      disk.background.recordLatency(syncedMs - startMs)
      return Math.max(0, syncedMs - controlMs)
    } finally {
      await file.close()
    }
  }
}

/**
 * How long a probe may wait behind flushes before it counts as stalled. Even a short false stall
 * does harm: the controller finds a slow disk by comparing it with faster ones that are not
 * stalled, and would have to start that diagnosis again.
 */
function expectedWaitMs(bytes: number): number {
  return Math.max(Math.min(bytes / slowBytesPerMs, maxBusyWaitMs), bytes / stalledBytesPerMs)
}
