import { backoffMs, type Clock, min, sleep } from '@naru/base'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import type { OffsetRange, SharePartition, UnfinishedRange } from '@naru/share-partition'
import type { DeadLetterQueue, DeadLetterRequest, ShareGroupSettings } from '../ports.ts'
import type { StateWriter } from './state-writer.ts'

const maxRangesPerWrite = 1_000
const retryBackoff = { initialMs: 100, maxMs: 5_000 }
const noTopic = kafkaErrors.INVALID_CONFIG.withMessage(
  'The queue has no dead-letter topic yet, so its failed records wait; run `naru queue set GROUP --dead-letters TOPIC`',
)

export interface ArchiverOptions extends Omit<DeadLetterRequest, 'ranges' | 'settings'> {
  readonly clock: Clock
  readonly partition: Pick<SharePartition, 'archivingCount' | 'deadLetters'>
  readonly queue: DeadLetterQueue
  readonly writer: Pick<StateWriter, 'commit' | 'schedule'>
  readonly signal: AbortSignal
  readonly settings: () => Pick<ShareGroupSettings, 'deadLetters' | 'hasDeadLetterQueue'>
  readonly archive: (ranges: readonly OffsetRange[], options: { isDiscarded: boolean }) => void
  readonly onFailure: (error: KafkaError) => void
}

/**
 * Writes the dead letters of one share-partition, and then *archives* their records, which marks
 * them as finished. A crash between the two steps repeats a dead letter, but never loses one.
 */
export class Archiver {
  readonly #options: ArchiverOptions
  #isRunning = false

  constructor(options: ArchiverOptions) {
    this.#options = options
  }

  get isIdle(): boolean {
    return !this.#isRunning
  }

  /** Resolves once no dead letters are left, or at once if an earlier call is writing them. */
  async run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    const { clock, partition, signal, onFailure } = this.#options
    let failures = 0
    while (partition.archivingCount > 0 && !signal.aborted) {
      const error = await this.#archivePrefix()
      if (error === undefined) failures = 0
      else if (!signal.aborted) {
        onFailure(error)
        await sleep(clock, backoffMs(retryBackoff, failures++), signal)
      }
    }
    this.#isRunning = false
  }

  async #archivePrefix(): Promise<KafkaError | undefined> {
    const { groupId, principal, replica, partition, queue, writer, archive } = this.#options
    const { deadLetters: settings, hasDeadLetterQueue } = this.#options.settings()
    if (settings === undefined && hasDeadLetterQueue) return noTopic
    const ranges = partition.deadLetters(maxRangesPerWrite)
    // Store the failures first. Otherwise the next leader could deliver these records again, and a
    // member could accept a record that already has a dead letter.
    const error = await writer.commit()
    if (error !== undefined) return error
    // A group that has given up its dead-letter topic needs no dead letters.
    const lastWritten =
      settings === undefined
        ? (ranges.at(-1) as UnfinishedRange).lastOffset
        : await queue.write({ groupId, principal, replica, ranges, settings })
    if (isError(lastWritten)) return lastWritten
    // Records between these ranges may have been rejected meanwhile, and have no dead letter yet.
    const written = ranges
      .filter(({ firstOffset }) => firstOffset <= lastWritten)
      .map((range) => ({ ...range, lastOffset: min(range.lastOffset, lastWritten) }))
    archive(written, { isDiscarded: settings === undefined })
    writer.schedule()
    return undefined
  }
}
