/** Tracks the data that one replica's disk must contain, across process restarts. */
import type { Log } from '@naru/log'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { LogShadow } from './log-shadow.ts'

export class ReplicaTracker {
  readonly name: string
  #log: Log | undefined
  #shadow: LogShadow
  /** The confirmed offset when the previous process exited. */
  #confirmedAtExit = 0n
  #truncationOffset: bigint | undefined
  #isFlushed = true
  #isDeleting = false
  /** The highest log start offset returned to a client. */
  #deletedBefore = 0n
  /**
   * The broker's incarnation count when data was lost. Checks are suspended until a later
   * incarnation has registered.
   */
  lostBeforeIncarnation: number | undefined
  /** Set after a power loss with unflushed data. The surviving prefix is unknown until recovery. */
  isInDoubt = false
  /** Whether the loss is reported between registration and unfencing, not in the registration. */
  isReportedLater = false

  constructor(name: string, shadow: LogShadow) {
    this.name = name
    this.#shadow = shadow
  }

  get shadow(): LogShadow {
    return this.#shadow
  }

  get log(): Log | undefined {
    return this.#log
  }

  /** The offset up to which the replica must have the log. */
  get confirmedOffset(): bigint {
    return this.#log?.confirmedOffset ?? this.#confirmedAtExit
  }

  /** Called when a process loads or creates the log. Checks that confirmed records survived. */
  onOpened(log: Log, shadow: LogShadow, { isCreated }: { isCreated: boolean }): void {
    if (this.lostBeforeIncarnation === undefined && !isCreated && !this.#isDeleting) {
      const expected = this.#shadow.prefixHashAt(this.#confirmedAtExit)
      const isDeleted = shadow.startOffset >= this.#confirmedAtExit
      checkInvariant(
        isDeleted ||
          (shadow.endOffset >= this.#confirmedAtExit &&
            shadow.prefixHashAt(this.#confirmedAtExit) === expected),
        'confirmed records survive a restart',
        () => `${this.name}: confirmed ${this.#confirmedAtExit}, found ${shadow.endOffset}`,
      )
      // An interrupted reset leaves an empty log marked corrupt, so no records can reappear.
      const isEmptied = log.isCorrupt && log.logStartOffset === log.logEndOffset
      checkInvariant(
        isEmptied || log.logStartOffset >= this.#deletedBefore,
        'deleted records never reappear',
        () =>
          `${this.name}: log start offset ${log.logStartOffset}, expected >= ${this.#deletedBefore}`,
      )
    } else this.#deletedBefore = 0n
    this.#log = log
    this.#shadow = shadow
    this.isInDoubt = false
    this.#truncationOffset = undefined
    this.#isDeleting = false
  }

  onTruncating(endOffset: bigint): void {
    this.#truncationOffset = endOffset
  }

  onTruncated(endOffset: bigint): void {
    this.#truncationOffset = undefined
    this.#shadow.truncate(endOffset)
  }

  onReset(shadow: LogShadow): void {
    this.#truncationOffset = undefined
    this.#shadow = shadow
  }

  onRecordsDeleted(logStartOffset: bigint): void {
    if (logStartOffset > this.#deletedBefore) this.#deletedBefore = logStartOffset
  }

  /** Called before the log is deleted. A new log may later take its place. */
  onDeleting(): void {
    this.#isDeleting = true
  }

  onProcessExited({ isPowerLost }: { isPowerLost: boolean }): void {
    this.#confirmedAtExit = this.confirmedOffset
    if (this.#log !== undefined) this.#isFlushed = this.#log.flushMode === 'ack'
    // A power loss can drop unflushed data even after the process has exited.
    if (isPowerLost && !this.#isFlushed) {
      this.#confirmedAtExit = 0n
      this.isInDoubt = true
    }
    const truncationOffset = this.#truncationOffset
    if (truncationOffset !== undefined && truncationOffset < this.#confirmedAtExit)
      this.#confirmedAtExit = truncationOffset
    this.#log = undefined
  }

  onDataLost(incarnationCount: number, { isReportedLater }: { isReportedLater: boolean }): void {
    this.#confirmedAtExit = 0n
    this.lostBeforeIncarnation = incarnationCount
    this.isReportedLater = isReportedLater
  }
}
