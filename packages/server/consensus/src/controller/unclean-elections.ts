/**
 * Runs unclean leader elections for partitions that have no eligible replica and allow data loss
 * (`unclean.leader.election.enable`). Checks on activation and after relevant metadata changes. The
 * replicas' log end offsets are queried first, so that the controller can pick the best one.
 */
import type { Clock, Timer } from '@naru/base'
import {
  type Command,
  type ControllerSettings,
  type LogEndQuery,
  type LogEnds,
  type MetadataImage,
  type MetadataRecord,
  mayNeedUncleanElection,
  uncleanElectionCandidates,
} from '@naru/metadata'
import { ConsensusError } from '../errors.ts'

/** Partitions per command, so that other commands can interleave. */
const maxPartitions = 500
/**
 * Debounce delay before an election, and its upper bound. A replica with all committed records may
 * come back shortly after the others.
 */
const debounceMs = 300
const maxDebounceMs = 1_000
/** Backoff while replicas do not respond. */
const retryBackoffMs = 1_000

export interface UncleanElectionsOptions {
  readonly clock: Clock
  /** The committed metadata. */
  readonly image: MetadataImage
  readonly settings: ControllerSettings
  readonly logEnds: LogEnds
  readonly submit: (command: Command) => Promise<unknown>
}

export class UncleanElections {
  readonly #options: UncleanElectionsOptions
  #timer: Timer | undefined
  /** Deadline for the next run, regardless of further changes. */
  #deadlineMs: number | undefined
  #isRunning = false
  /** Whether the metadata changed during the current run. */
  #needsRerun = false
  #isStopped = false

  constructor(options: UncleanElectionsOptions) {
    this.#options = options
    this.#debounce()
  }

  /** Called after metadata records are applied. */
  onMetadataApplied(records: readonly MetadataRecord[]): void {
    if (!mayNeedUncleanElection(records)) return
    if (this.#isRunning) this.#needsRerun = true
    else this.#debounce()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #debounce(): void {
    const nowMs = this.#options.clock.monotonic()
    this.#deadlineMs ??= nowMs + maxDebounceMs
    this.#schedule(Math.min(debounceMs, this.#deadlineMs - nowMs))
  }

  #schedule(waitMs: number): void {
    if (this.#isStopped) return
    this.#timer?.cancel()
    this.#timer = this.#options.clock.setTimer(waitMs, () => void this.#run())
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    this.#needsRerun = false
    this.#deadlineMs = undefined
    try {
      await this.#electAll()
    } catch (error) {
      // Either leadership was lost and the next controller repeats the work, or a leadership
      // transfer is in progress and may still abort.
      if (!(error instanceof ConsensusError)) throw error
    } finally {
      this.#isRunning = false
    }
    const { image, settings } = this.#options
    if (this.#needsRerun) this.#debounce()
    else if (uncleanElectionCandidates(image, settings).next().done !== true)
      this.#schedule(retryBackoffMs)
  }

  /** Attempts each electable partition once, in batches. */
  async #electAll(): Promise<void> {
    const { image, settings } = this.#options
    // Evaluated lazily, so that an unresponsive replica is skipped once it has been fenced.
    const candidates = uncleanElectionCandidates(image, settings)
    while (!this.#isStopped) {
      const batch = nextBatch(candidates)
      if (batch.length === 0) return
      await this.#elect(batch)
    }
  }

  async #elect(queries: readonly LogEndQuery[]): Promise<void> {
    const { logEnds, submit } = this.#options
    const ends = await logEnds(queries)
    const partitions = queries
      .map(({ topicId, partition }, index) => ({
        topicId,
        partition,
        candidates: ends[index] ?? [],
      }))
      .filter(({ candidates }) => candidates.length > 0)
    if (partitions.length === 0 || this.#isStopped) return
    await submit({ type: 'electLeaders', kind: 'unclean', isManual: false, partitions })
  }
}

/** Unlike `take`, leaves the iterator open. */
function nextBatch(candidates: Iterator<LogEndQuery>): LogEndQuery[] {
  const batch: LogEndQuery[] = []
  while (batch.length < maxPartitions) {
    const { done, value } = candidates.next()
    if (done) break
    batch.push(value)
  }
  return batch
}
