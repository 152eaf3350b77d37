/**
 * Bounds the replay of a whole directory. Loading a log replays the batches after its snapshot of
 * derived state. The flusher bounds that for each log, but thousands of slow logs would still add
 * up to most of the disk. A snapshot takes eight fsyncs, so the logs with the most to replay go
 * first, and the pace is limited.
 */
import { mapConcurrently, runSliced, type Slicer } from '@naru/async'
import { type Clock, sleep } from '@naru/base'
import type { Log } from './log.ts'
import type { LogStorage } from './log-storage.ts'

export interface SnapshotLimits {
  /** Snapshots are written in the background while the logs have more than this to replay. */
  readonly maxReplayBytes: number
  /** A shorter replay does not count: it costs less than reading the files of a snapshot. */
  readonly minLogBytes: number
  /** The pause before each pass. */
  readonly intervalMs: number
  /** The snapshots of one pass, or of a shutdown. */
  readonly maxSnapshots: number
}

export const defaultSnapshotLimits: SnapshotLimits = {
  maxReplayBytes: 256 << 20,
  minLogBytes: 64 << 10,
  intervalMs: 60_000,
  maxSnapshots: 1_000,
}
/** The pause after each snapshot of a pass, which leaves the disk to the journal. */
const pauseMs = 50
const parallelFinalSnapshots = 8

export interface SnapshotterOptions {
  readonly logs: ReadonlyMap<string, Log>
  readonly storage: LogStorage
  readonly clock: Clock
  readonly slicer: Slicer
  readonly limits: SnapshotLimits
  /** Snapshots only speed up loading, so they are not worth waiting for disk space. */
  readonly isDiskFull: () => boolean
  readonly onError: (error: unknown) => void
}

export class Snapshotter {
  readonly #options: SnapshotterOptions
  readonly #stopping = new AbortController()
  /** An estimate, which each pass corrects. */
  #replayBytes = 0
  #isRunning = false

  constructor(options: SnapshotterOptions) {
    this.#options = options
  }

  /** Accounts for bytes that were appended to a log, or replayed when it was loaded. */
  record(bytes: number): void {
    this.#replayBytes += bytes
    if (!this.#isRunning && this.#isDue) this.#run().catch(this.#options.onError)
  }

  /** Starts no further background snapshots. */
  stop(): void {
    this.#stopping.abort()
  }

  /** Writes the snapshots of a clean shutdown. Any other logs are replayed, as after a crash. */
  async writeFinal(logs: Iterable<Log>): Promise<void> {
    const { slicer, limits, isDiskFull } = this.#options
    if (isDiskFull()) return
    const replays = await runSliced(longestReplays(logs, 0), slicer)
    const selected = replays.slice(0, limits.maxSnapshots)
    await mapConcurrently(selected, parallelFinalSnapshots, ({ log }) => this.#write(log))
  }

  get #isDue(): boolean {
    return this.#replayBytes > this.#options.limits.maxReplayBytes && !this.#stopping.signal.aborted
  }

  async #run(): Promise<void> {
    const { clock, limits } = this.#options
    this.#isRunning = true
    while (this.#isDue) {
      await sleep(clock, limits.intervalMs, this.#stopping.signal)
      await this.#runPass()
    }
    this.#isRunning = false
  }

  async #runPass(): Promise<void> {
    const { logs, clock, slicer, limits, isDiskFull } = this.#options
    const replays = await runSliced(longestReplays(logs.values(), limits.minLogBytes), slicer)
    this.#replayBytes = replays.reduce((sum, { bytes }) => sum + bytes, 0)
    for (const { log, bytes } of replays.slice(0, limits.maxSnapshots)) {
      if (!this.#isDue || isDiskFull()) return
      this.#replayBytes -= bytes
      await this.#write(log)
      await sleep(clock, pauseMs, this.#stopping.signal)
    }
  }

  async #write(log: Log): Promise<void> {
    const { storage } = this.#options
    if (log.derived !== undefined && replayBytesOf(log) > 0)
      storage.persistDerived(log, log.activeSegment, log.derived.capture())
    await storage.waitForIdle(log)
  }
}

/** What the next load would scan. Zero until the log is loaded. Every roll writes a snapshot. */
export function replayBytesOf(log: Log): number {
  if (!log.isLoaded || log.derivedOffset === log.logEndOffset) return 0
  const { baseOffset, sizeBytes, indexes } = log.activeSegment
  return sizeBytes - (indexes?.offset.floorPosition(Number(log.derivedOffset - baseOffset)) ?? 0)
}

function* longestReplays(logs: Iterable<Log>, minBytes: number) {
  const replays: { log: Log; bytes: number }[] = []
  for (const log of logs) {
    const bytes = replayBytesOf(log)
    if (bytes > 0 && bytes >= minBytes) replays.push({ log, bytes })
    yield
  }
  return replays.sort((a, b) => b.bytes - a.bytes)
}
