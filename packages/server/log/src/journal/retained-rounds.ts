import { assert, max } from '@naru/base'
import type { PreviousRun } from './checkpoint.ts'
import type { RoundLocation } from './journal-round.ts'

/**
 * Tracks where the journal has the rounds that recovery would still replay, so that their files are
 * not reused. Rounds have consecutive LSNs. Rounds from before the last startup stay until their
 * logs are flushed.
 */
export class RetainedRounds {
  #firstLsn: bigint
  /** Parallel arrays instead of objects, because thousands of rounds are added per second. */
  readonly #fileNumbers: number[] = []
  readonly #positions: number[] = []
  /** Retained round count by journal file number. */
  readonly #counts = new Map<number, number>()
  /** Previous runs, oldest first. */
  #runs: { readonly runId: Buffer; readonly startLsn: bigint; readonly endLsn: bigint }[] = []

  constructor(firstLsn = 1n) {
    this.#firstLsn = firstLsn
  }

  get nextLsn(): bigint {
    return this.#firstLsn + BigInt(this.#fileNumbers.length)
  }

  /** The first LSN of the current run, or 0 if no previous run is retained. */
  get startLsn(): bigint {
    return this.#runs.at(-1)?.endLsn ?? 0n
  }

  /** The number of retained previous runs. */
  get runCount(): number {
    return this.#runs.length
  }

  add({ lsn, fileNumber, position }: RoundLocation): void {
    assert(lsn === this.nextLsn, () => `Round LSN must be ${this.nextLsn}, got ${lsn}`)
    this.#fileNumbers.push(fileNumber)
    this.#positions.push(position)
    this.#counts.set(fileNumber, (this.#counts.get(fileNumber) ?? 0) + 1)
  }

  /** Attributes the rounds added since the last call to the previous run `runId`. */
  endRun(runId: Buffer): void {
    const { startLsn, nextLsn: endLsn } = this
    this.#runs.push({ runId, startLsn, endLsn })
  }

  locationOf(lsn: bigint): RoundLocation {
    assert(
      lsn >= this.#firstLsn && lsn < this.nextLsn,
      () => `Round ${lsn} is outside the retained range [${this.#firstLsn}, ${this.nextLsn})`,
    )
    const index = Number(lsn - this.#firstLsn)
    return {
      lsn,
      fileNumber: this.#fileNumbers[index] as number,
      position: this.#positions[index] as number,
    }
  }

  /** Returns the replay ranges of previous runs, starting at `lsn`. */
  previousRunsFrom(lsn: bigint): PreviousRun[] {
    return this.#runs
      .map(({ runId, startLsn, endLsn }) => ({ runId, endLsn, firstLsn: max(startLsn, lsn) }))
      .filter(({ firstLsn, endLsn }) => firstLsn < endLsn)
      .map(({ runId, endLsn, firstLsn }) => ({ runId, endLsn, first: this.locationOf(firstLsn) }))
  }

  /** Drops the rounds below `lsn`. Returns whether any were dropped. */
  release(lsn: bigint): boolean {
    const released = Number(lsn - this.#firstLsn)
    if (released <= 0) return false
    this.#firstLsn = lsn
    this.#decrementCounts(released)
    this.#fileNumbers.splice(0, released)
    this.#positions.splice(0, released)
    this.#runs = this.#runs.filter(({ endLsn }) => endLsn > lsn)
    return true
  }

  /** Whether the journal file contains retained rounds. */
  usesFile(fileNumber: number): boolean {
    return this.#counts.has(fileNumber)
  }

  /**
   * Updates the counts once per file, because a release may cover hundreds of thousands of rounds.
   */
  #decrementCounts(count: number): void {
    for (let index = 0; index < count;) {
      const fileNumber = this.#fileNumbers[index] as number
      const from = index
      while (index < count && this.#fileNumbers[index] === fileNumber) index++
      const remaining = (this.#counts.get(fileNumber) as number) - (index - from)
      if (remaining > 0) this.#counts.set(fileNumber, remaining)
      else this.#counts.delete(fileNumber)
    }
  }
}
