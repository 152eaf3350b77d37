/**
 * Makes the appends to all partitions of a log directory durable with one shared disk write.
 *
 * Syncing each partition's segment file would cost one disk flush per partition. Instead, the
 * appends of one event-loop tick form a round, in which consecutive batches of one log are a run.
 * The runs are written to their segment files without a sync, and the whole round is written
 * durably to the directory's journal, under the next log sequence number (LSN). After a crash,
 * recovery copies the runs from the journal to the segments. Only logs with `naru.flush=ack` use
 * the journal. Large appends are written ahead of their round: see in-place-writes.ts.
 *
 * Invariant: rounds complete in order, and a journaled round completes only once it is durable. An
 * append is confirmed to its log, and can be acknowledged, only when its round completes.
 *
 * Example: appends to 50 partitions arrive in one tick and become round 7. While it is being
 * written, further appends become round 8. If the disk finishes 8 first, 8 waits for 7, because
 * recovery could not replay past the missing round.
 *
 * Each round also records which rounds were durable before it. That lets recovery tell a damaged
 * round that was acknowledged from a write that the crash interrupted. The last round has no such
 * successor, so after 10 ms without appends, an empty witness round is written: here, round 9.
 */
import { assert, type Clock, FileSystemError, type Timer, TransientSet } from '@naru/base'
import type { Log } from '../log.ts'
import type { LogStorage } from '../log-storage.ts'
import type { LogRun } from '../pending-runs.ts'
import { InPlaceWrites, type InPlaceWritesOptions } from './in-place-writes.ts'
import { type Journal, maxRoundsInFlight } from './journal.ts'
import { maxRoundEntries } from './journal-round.ts'
import type { RoundRun } from './round-run.ts'

/**
 * Runs up to this size are written on the calling thread, which is faster than a hop to the thread
 * pool.
 */
const maxSyncWriteBytes = 131_072
/** Enough to keep a disk busy. The journal keeps two buffers of the size of its largest round. */
const maxRoundBytes = 2 << 20
const idleMs = 10

interface Round {
  readonly runs: readonly RoundRun[]
  readonly lsn: bigint | undefined
  isWritten: boolean
}

export interface GroupCommitOptions {
  readonly clock: Clock
  readonly journal: Journal
  readonly storage: LogStorage
  readonly inPlace: Omit<InPlaceWritesOptions, 'storage' | 'onWritten' | 'onError'>
  /** Called when a round's segments are written and its journal entry is durable. */
  readonly onWritten: (runs: readonly RoundRun[], lsn: bigint | undefined) => void
  /** Called when the journal write of a round starts. */
  readonly onJournalWrite?: (write: Promise<unknown>) => void
  /** Called each time a round cannot start because the journal is full. */
  readonly onFull: () => void
  readonly onError: (error: unknown) => void
}

export class GroupCommit {
  readonly #options: GroupCommitOptions
  readonly #inPlace: InPlaceWrites
  /** Logs with pending appends, in FIFO order. */
  readonly #pendingLogs = new TransientSet<Log>()
  /** Rounds in flight, in order. */
  readonly #roundsInFlight: Round[] = []
  #prepared: RoundRun[] | undefined
  #isScheduled = false
  #isStopped = false
  #idleTimer: Timer | undefined
  #lastDataLsn = 0n
  #completedLsn: bigint
  readonly #idleWaiters: (() => void)[] = []

  constructor(options: GroupCommitOptions) {
    this.#options = options
    this.#completedLsn = options.journal.durableLsn
    this.#inPlace = new InPlaceWrites({
      ...options.inPlace,
      storage: options.storage,
      onWritten: (log) => this.add(log),
      onError: (error) => this.#fail(error),
    })
    options.journal.onCapacityAvailable = () => this.#schedule()
  }

  /** All rounds up to this LSN are complete. */
  get completedLsn(): bigint {
    return this.#completedLsn
  }

  /** Whether a round is waiting for journal space. */
  get isBlocked(): boolean {
    return !this.#isStopped && this.#prepared !== undefined
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Whether a round is in flight, or was when `stop` was called. */
  get isInFlight(): boolean {
    return this.#roundsInFlight.length > 0
  }

  /** Schedules a round for the log's pending appends. */
  add(log: Log): void {
    this.#pendingLogs.add(log)
    this.#schedule()
  }

  /** Resolves when `log` has no pending or in-flight appends. */
  async waitForIdle(log: Log): Promise<void> {
    while (!this.#isStopped && this.#hasOutstandingWrites(log)) {
      await new Promise<void>((resolve) => this.#idleWaiters.push(resolve))
    }
  }

  /** Resumes writes for a paused log. */
  resume(log: Log): void {
    log.isPaused = false
    if (!log.pending.isEmpty) this.add(log)
  }

  /** Stops starting rounds. In-flight rounds are never confirmed. */
  stop(): void {
    this.#isStopped = true
    this.#idleTimer?.cancel()
    this.#notifyIdleWaiters()
  }

  /**
   * Waits for any witness round in flight, and then stops. A directory that closes with a round in
   * flight is not marked as clean, and its next startup would run crash recovery.
   */
  async stopAfterWitness(): Promise<void> {
    while (!this.#isStopped && this.#roundsInFlight.some(({ runs }) => runs.length === 0))
      await new Promise<void>((resolve) => this.#idleWaiters.push(resolve))
    this.stop()
  }

  #hasOutstandingWrites(log: Log): boolean {
    return (
      (!log.isPaused && !log.pending.isEmpty) ||
      this.#inPlace.hasWriteInFlight(log) ||
      (this.#prepared?.some((entry) => entry.log === log) ?? false) ||
      this.#roundsInFlight.some((round) => round.runs.some((entry) => entry.log === log))
    )
  }

  #schedule(): void {
    if (this.#isScheduled || this.#roundsInFlight.length >= maxRoundsInFlight) return
    this.#isScheduled = true
    this.#options.clock.setImmediate(() => {
      this.#isScheduled = false
      this.#start()
    })
  }

  #start(): void {
    if (this.#isStopped || this.#roundsInFlight.length >= maxRoundsInFlight) return
    const entries = this.#prepared ?? this.#collect()
    if (entries.length === 0) {
      // All queued logs are paused, which counts as idle. The last round may still need a witness.
      this.#notifyIdleWaiters()
      if (this.#idleTimer === undefined) this.#armIdleTimer()
      return
    }
    const journaled = entries.filter(({ log }) => log.flushMode === 'ack').map(({ run }) => run)
    if (journaled.length > 0 && !this.#hasCapacity(journaled)) {
      this.#prepared = entries
      this.#options.onFull()
      return
    }
    this.#prepared = undefined
    this.#write(entries, journaled)
    if (this.#pendingLogs.size > 0) this.#schedule()
  }

  #hasCapacity(journaled: readonly LogRun[]): boolean {
    try {
      return this.#options.journal.hasCapacity(journaled)
    } catch (error) {
      this.#fail(error)
      return false
    }
  }

  /** Collects pending appends, log by log, up to the maximum round size. */
  #collect(): RoundRun[] {
    const entries: RoundRun[] = []
    let bytes = 0
    for (const log of this.#pendingLogs) {
      this.#pendingLogs.delete(log)
      entries.push(...this.#inPlace.takeWritten(log))
      if (log.isPaused || this.#inPlace.hasWriteInFlight(log) || this.#inPlace.begin(log)) continue
      for (const run of log.pending.take(Math.max(0, maxRoundBytes - bytes))) {
        entries.push({ log, run })
        bytes += run.lengthBytes
      }
      if (!log.pending.isEmpty) this.#pendingLogs.add(log)
      if (bytes >= maxRoundBytes || entries.length >= maxRoundEntries - 1) break
    }
    return entries
  }

  #write(entries: RoundRun[], journaled: LogRun[]): void {
    const { journal } = this.#options
    const lsn = journaled.length > 0 ? journal.nextLsn : undefined
    if (lsn !== undefined) this.#lastDataLsn = lsn
    const round: Round = { runs: entries, lsn, isWritten: false }
    this.#roundsInFlight.push(round)
    const runs = entries.map(({ run }) => run)
    const write = lsn === undefined ? this.#writeRuns(runs) : this.#writeDurably(journaled, runs)
    write.then(
      () => {
        round.isWritten = true
        this.#completeInOrder()
      },
      (error: unknown) => this.#fail(error),
    )
  }

  /**
   * Writes a round to the journal and the segments. Small runs are written synchronously, so they
   * wait until the journal write has shown that the disk responds. On a hung file system they would
   * block the event loop, and the broker could neither report the disk nor redirect its clients.
   */
  #writeDurably(journaled: LogRun[], runs: readonly LogRun[]): Promise<unknown> {
    const write = this.#options.journal.write(journaled)
    this.#options.onJournalWrite?.(write)
    const isSmall = (run: LogRun) => run.lengthBytes <= maxSyncWriteBytes
    return Promise.all([
      write.then(() => (this.#isStopped ? undefined : this.#writeRuns(runs.filter(isSmall)))),
      this.#writeRuns(runs.filter((run) => !isSmall(run))),
    ])
  }

  #writeRuns(runs: readonly LogRun[]): Promise<unknown> {
    return Promise.all(runs.flatMap((run) => this.#writeRun(run) ?? []))
  }

  /** Writes a run to the page cache. Returns undefined if the write completed synchronously. */
  #writeRun(run: LogRun): Promise<void> | undefined {
    // In-place runs are already written. Truncations apply after the round: see truncation.ts.
    if (run.kind !== 'append') return undefined
    const { storage } = this.#options
    const lease = storage.openFiles.lease(run.segment.path)
    if (lease === undefined || lease.file.mayBlock || run.lengthBytes > maxSyncWriteBytes) {
      return this.#writeLarge(run, lease)
    }
    try {
      lease.file.writeSync(run.buffers, run.position)
      return undefined
    } catch (error) {
      const wouldBlock = error instanceof FileSystemError && error.code === 'EAGAIN'
      return wouldBlock ? this.#writeLarge(run, undefined) : Promise.reject(error)
    } finally {
      lease.release()
    }
  }

  async #writeLarge(
    run: LogRun,
    existingLease: ReturnType<LogStorage['openFiles']['lease']>,
  ): Promise<void> {
    const lease =
      existingLease ?? (await this.#options.storage.openSegment(run.segment, { create: true }))
    try {
      await lease.file.write(run.buffers, run.position)
    } finally {
      lease.release()
    }
  }

  #completeInOrder(): void {
    if (this.#isStopped) return
    while (this.#roundsInFlight[0]?.isWritten === true) {
      const round = this.#roundsInFlight.shift() as Round
      if (round.lsn !== undefined) this.#assertCompletable(round.lsn)
      for (const { log, run } of round.runs) log.confirm(run)
      if (round.lsn !== undefined) this.#completedLsn = round.lsn
      if (round.runs.length > 0) this.#options.onWritten(round.runs, round.lsn)
      const logs = new Set(round.runs.map(({ log }) => log))
      for (const log of logs) log.onConfirmed?.()
    }
    if (this.#pendingLogs.size > 0 || this.#prepared !== undefined) this.#schedule()
    else if (this.#idleTimer === undefined) this.#armIdleTimer()
    this.#notifyIdleWaiters()
  }

  /** A round is acknowledged only after all earlier ones, and only when it is durable. */
  #assertCompletable(lsn: bigint): void {
    const { durableLsn } = this.#options.journal
    assert(
      lsn === this.#completedLsn + 1n,
      () => `Round ${lsn} completed out of order, after round ${this.#completedLsn}`,
    )
    assert(lsn <= durableLsn, () => `Round ${lsn} completed above durable LSN ${durableLsn}`)
  }

  #armIdleTimer(): void {
    const armedLsn = this.#lastDataLsn
    this.#idleTimer = this.#options.clock.setTimer(idleMs, () => {
      this.#idleTimer = undefined
      if (this.#isStopped || this.#roundsInFlight.length > 0) return
      if (this.#lastDataLsn !== armedLsn) this.#armIdleTimer()
      else this.#writeWitness()
    })
  }

  #writeWitness(): void {
    const { journal } = this.#options
    if (this.#lastDataLsn + 1n !== journal.nextLsn || this.#lastDataLsn === 0n) return
    if (!this.#hasCapacity([])) {
      this.#options.onFull()
      if (!this.#isStopped) this.#armIdleTimer()
      return
    }
    const round: Round = { runs: [], lsn: journal.nextLsn, isWritten: false }
    this.#roundsInFlight.push(round)
    journal.write([]).then(
      () => {
        round.isWritten = true
        this.#completeInOrder()
      },
      (error: unknown) => this.#fail(error),
    )
  }

  #fail(error: unknown): void {
    if (this.#isStopped) return
    this.stop()
    this.#options.onError(error)
  }

  #notifyIdleWaiters(): void {
    const waiters = this.#idleWaiters.splice(0)
    for (const wake of waiters) wake()
  }
}
