import { backoffMs, type Clock, min, sleep } from '@naru/base'
import { isError, type KafkaError } from '@naru/model'
import type { OffsetRange, ShareSnapshot, UnfinishedRange } from '@naru/share-partition'
import type { DeadLetterQueue, DeadLetterRequest, DeadLetterSettings } from '../ports.ts'
import type { StateWriter } from './state-writer.ts'

const maxRangesPerWrite = 1_000
const retryBackoff = { initialMs: 100, maxMs: 5_000 }

export interface ArchiverOptions extends Omit<DeadLetterRequest, 'ranges' | 'settings'> {
  readonly clock: Clock
  readonly queue: DeadLetterQueue
  readonly writer: Pick<StateWriter, 'commit'>
  readonly signal: AbortSignal
  readonly settings: () => DeadLetterSettings | undefined
  readonly archive: (ranges: readonly OffsetRange[]) => void
  readonly onFailure: (error: KafkaError) => void
}

/** Writes the dead letters of one share-partition's committed snapshots, then archives them. */
export class Archiver {
  readonly #options: ArchiverOptions
  /** From the latest committed snapshot. */
  #pending: readonly UnfinishedRange[] = []
  #isRunning = false

  constructor(options: ArchiverOptions) {
    this.#options = options
  }

  get isIdle(): boolean {
    return !this.#isRunning
  }

  /** Resolves once no dead letters are left, or at once if an earlier call is writing them. */
  async onCommitted({ ranges }: ShareSnapshot): Promise<void> {
    this.#pending = ranges.filter(({ deadLetterCause }) => deadLetterCause !== undefined)
    if (this.#isRunning) return
    this.#isRunning = true
    const { clock, signal, onFailure } = this.#options
    let failures = 0
    while (this.#pending.length > 0 && !signal.aborted) {
      const error = await this.#archivePrefix(this.#pending.slice(0, maxRangesPerWrite))
      if (error === undefined) failures = 0
      else {
        onFailure(error)
        await sleep(clock, backoffMs(retryBackoff, failures++), signal)
      }
    }
    this.#isRunning = false
  }

  async #archivePrefix(ranges: readonly UnfinishedRange[]): Promise<KafkaError | undefined> {
    const { groupId, principal, replica, queue, writer, signal, archive } = this.#options
    const settings = this.#options.settings()
    // A group that has given up its dead-letter topic needs no dead letters.
    const lastWritten =
      settings === undefined
        ? (ranges.at(-1) as UnfinishedRange).lastOffset
        : await queue.write({ groupId, principal, replica, ranges, settings })
    if (isError(lastWritten)) return lastWritten
    // Records between these ranges may have been rejected meanwhile, and have no dead letter yet.
    archive(
      ranges
        .filter(({ firstOffset }) => firstOffset <= lastWritten)
        .map((range) => ({ ...range, lastOffset: min(range.lastOffset, lastWritten) })),
    )
    // An earlier snapshot still lists these records, and would have them written again.
    while (!signal.aborted && (await writer.commit()) !== undefined);
    return undefined
  }
}
