/**
 * Group commit. The appends of all logs of a directory in one turn of the event loop form a round: it is written to the segments through
 * the page cache, and to the journal in one durable write. Rounds complete in order. After a quiet moment an empty round follows, as the
 * witness of the last one. Large appends are written before their round: see in-place-writes.ts.
 */
import { type Clock, FileSystemError, type Timer, TransientSet } from '@naru/base'
import type { Log } from '../log.ts'
import type { LogStorage } from '../log-storage.ts'
import type { LogRun } from '../pending-runs.ts'
import { InPlaceWrites, type InPlaceWritesOptions } from './in-place-writes.ts'
import { type Journal, roundsInFlightLimit } from './journal.ts'
import { roundEntriesLimit } from './journal-round.ts'

/** Runs up to this size are written on the calling thread, which is faster than a hop to the thread pool. */
const syncWriteBytesMax = 131_072
/** Enough to keep a disk busy. The journal keeps two buffers of the size of its largest round. */
const roundBytesMax = 2 << 20
const idleMs = 10

/** The part of a round for one segment of one log. */
export interface RoundRun {
  readonly log: Log
  readonly run: LogRun
}

interface Round {
  readonly runs: readonly RoundRun[]
  readonly lsn: bigint | undefined
  isWritten: boolean
}

export interface GroupCommitOptions {
  readonly clock: Clock
  readonly journal: Journal
  readonly storage: LogStorage
  readonly inPlace: Pick<InPlaceWritesOptions, 'bytesMin' | 'syncSegment' | 'cover'>
  /** A round is complete: its segments are written and its journal entry is durable. */
  readonly onWritten: (runs: readonly RoundRun[], lsn: bigint | undefined) => void
  /** A round waits for a free journal file. Called again after each failed attempt. */
  readonly onFull: () => void
  readonly onError: (error: unknown) => void
}

export class GroupCommit {
  readonly #options: GroupCommitOptions
  readonly #inPlace: InPlaceWrites
  /** Logs with waiting appends, the oldest first. */
  readonly #waiting = new TransientSet<Log>()
  /** Rounds in flight, in order. */
  readonly #rounds: Round[] = []
  #prepared: RoundRun[] | undefined
  #isScheduled = false
  #isStopped = false
  #idle: Timer | undefined
  #lastDataLsn = 0n
  #completedLsn: bigint
  readonly #whenEmpty: (() => void)[] = []

  constructor(options: GroupCommitOptions) {
    this.#options = options
    this.#completedLsn = options.journal.durableLsn
    this.#inPlace = new InPlaceWrites({
      ...options.inPlace,
      storage: options.storage,
      onWritten: (log) => this.add(log),
      onError: (error) => this.#fail(error),
    })
    options.journal.onRoom = () => this.#schedule()
  }

  /** All rounds up to it are complete. */
  get completedLsn(): bigint {
    return this.#completedLsn
  }

  /** A round waits for room in the journal. */
  get isBlocked(): boolean {
    return !this.#isStopped && this.#prepared !== undefined
  }

  /** No further round starts. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  /** A round is being written, or was when `stop` was called. */
  get isInFlight(): boolean {
    return this.#rounds.length > 0
  }

  /** The log has appends that wait. */
  add(log: Log): void {
    this.#waiting.add(log)
    this.#schedule()
  }

  /** Resolves when `log` has no waiting or unwritten appends. */
  async settled(log: Log): Promise<void> {
    while (!this.#isStopped && this.#isBusyWith(log)) {
      await new Promise<void>((resolve) => this.#whenEmpty.push(resolve))
    }
  }

  /** Starts rounds again for a log that was held. */
  release(log: Log): void {
    log.isHeld = false
    if (!log.pending.isEmpty) this.add(log)
  }

  /** Starts no further round. Those in flight never confirm. */
  stop(): void {
    this.#isStopped = true
    this.#idle?.cancel()
    this.#wakeSettled()
  }

  #isBusyWith(log: Log): boolean {
    return (
      (!log.isHeld && !log.pending.isEmpty) ||
      this.#inPlace.isBusyWith(log) ||
      (this.#prepared?.some((entry) => entry.log === log) ?? false) ||
      this.#rounds.some((round) => round.runs.some((entry) => entry.log === log))
    )
  }

  #schedule(): void {
    if (this.#isScheduled || this.#rounds.length >= roundsInFlightLimit) return
    this.#isScheduled = true
    this.#options.clock.afterTurn(() => {
      this.#isScheduled = false
      this.#start()
    })
  }

  #start(): void {
    if (this.#isStopped || this.#rounds.length >= roundsInFlightLimit) return
    const entries = this.#prepared ?? this.#collect()
    if (entries.length === 0) {
      // All waiting logs are held, and nobody waits for these. The last round may still need its witness.
      this.#wakeSettled()
      if (this.#idle === undefined) this.#armIdle()
      return
    }
    const journaled = entries.filter(({ log }) => log.flushMode === 'ack').map(({ run }) => run)
    if (journaled.length > 0 && !this.#hasRoom(journaled)) {
      this.#prepared = entries
      this.#options.onFull()
      return
    }
    this.#prepared = undefined
    this.#write(entries, journaled)
    if (this.#waiting.size > 0) this.#schedule()
  }

  #hasRoom(journaled: readonly LogRun[]): boolean {
    try {
      return this.#options.journal.hasRoom(journaled)
    } catch (error) {
      this.#fail(error)
      return false
    }
  }

  /** Collects waiting appends, one log after the other, up to the size of a round. */
  #collect(): RoundRun[] {
    const entries: RoundRun[] = []
    let bytes = 0
    for (const log of this.#waiting) {
      this.#waiting.delete(log)
      entries.push(...this.#inPlace.takeWritten(log))
      if (log.isHeld || this.#inPlace.isBusyWith(log) || this.#inPlace.begin(log)) continue
      for (const run of log.pending.take(Math.max(0, roundBytesMax - bytes))) {
        entries.push({ log, run })
        bytes += run.lengthBytes
      }
      if (!log.pending.isEmpty) this.#waiting.add(log)
      if (bytes >= roundBytesMax || entries.length >= roundEntriesLimit - 1) break
    }
    return entries
  }

  #write(entries: RoundRun[], journaled: LogRun[]): void {
    const { journal } = this.#options
    const lsn = journaled.length > 0 ? journal.nextLsn : undefined
    if (lsn !== undefined) this.#lastDataLsn = lsn
    const round: Round = { runs: entries, lsn, isWritten: false }
    this.#rounds.push(round)
    const waits: Promise<unknown>[] = []
    if (journaled.length > 0) waits.push(journal.write(journaled))
    for (const { run } of entries) {
      const writing = this.#writeRun(run)
      if (writing !== undefined) waits.push(writing)
    }
    Promise.all(waits).then(
      () => {
        round.isWritten = true
        this.#completeInOrder()
      },
      (error: unknown) => this.#fail(error),
    )
  }

  /** Writes to the page cache. Undefined when it is done at once. */
  #writeRun(run: LogRun): Promise<void> | undefined {
    // Large ones are written already. The file is cut when the round is complete: see truncation.ts.
    if (run.kind !== 'append') return undefined
    const { storage } = this.#options
    const lease = storage.openFiles.lease(run.segment.path)
    if (lease === undefined || run.lengthBytes > syncWriteBytesMax) {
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
    open: ReturnType<LogStorage['openFiles']['lease']>,
  ): Promise<void> {
    const lease = open ?? (await this.#options.storage.openSegment(run.segment, { create: true }))
    try {
      await lease.file.write(run.buffers, run.position)
    } finally {
      lease.release()
    }
  }

  #completeInOrder(): void {
    if (this.#isStopped) return
    while (this.#rounds[0]?.isWritten === true) {
      const round = this.#rounds.shift() as Round
      for (const { log, run } of round.runs) log.confirm(run)
      if (round.lsn !== undefined) this.#completedLsn = round.lsn
      if (round.runs.length > 0) this.#options.onWritten(round.runs, round.lsn)
      const logs = new Set(round.runs.map(({ log }) => log))
      for (const log of logs) log.onConfirmed?.()
    }
    if (this.#waiting.size > 0 || this.#prepared !== undefined) this.#schedule()
    else if (this.#idle === undefined) this.#armIdle()
    this.#wakeSettled()
  }

  #armIdle(): void {
    const armedAt = this.#lastDataLsn
    this.#idle = this.#options.clock.setTimer(idleMs, () => {
      this.#idle = undefined
      if (this.#isStopped || this.#rounds.length > 0) return
      if (this.#lastDataLsn !== armedAt) this.#armIdle()
      else this.#writeWitness()
    })
  }

  #writeWitness(): void {
    const { journal } = this.#options
    if (this.#lastDataLsn + 1n !== journal.nextLsn || this.#lastDataLsn === 0n) return
    if (!this.#hasRoom([])) {
      this.#options.onFull()
      if (!this.#isStopped) this.#armIdle()
      return
    }
    const round: Round = { runs: [], lsn: journal.nextLsn, isWritten: false }
    this.#rounds.push(round)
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

  #wakeSettled(): void {
    const waiters = this.#whenEmpty.splice(0)
    for (const wake of waiters) wake()
  }
}
