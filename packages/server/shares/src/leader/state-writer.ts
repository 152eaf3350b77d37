/**
 * The end offset of a share-partition's snapshot is not the end of the log. The records below the
 * end offset are finished unless the state lists them.
 */
import { assert, backoffMs, type Clock, sleep } from '@naru/base'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import type { EncodedPage, PageChanges, StoredSnapshot } from '@naru/share-partition'
import type { LoadedShareState } from '../ports.ts'

/** How long a request waits for its write, as with Kafka's `share.coordinator.write.timeout.ms`. */
export const commitTimeoutMs = 5_000
const retryBackoff = { initialMs: 25, maxMs: 500 }
const timedOut = kafkaErrors.COORDINATOR_NOT_AVAILABLE.withMessage(
  'The share state was not committed in time, and may still be',
)

export interface StateWriterOptions {
  readonly clock: Clock
  readonly state: Pick<LoadedShareState, 'write'>
  readonly takeChanges: () => { snapshot: StoredSnapshot; pages: PageChanges }
  readonly onCommitted: () => void
  /** Called after each failed write. After a fencing error, the owner must call `close`. */
  readonly onFailure: (error: KafkaError) => void
  /** Called when a `commit` times out although the latest write has not failed. */
  readonly onSlow: (timeoutMs: number) => void
  /** Called if a write throws. The owner must call `close`. */
  readonly onException: (error: unknown) => void
}

export function isFenced(error: KafkaError): boolean {
  return (
    isError(error, kafkaErrors.FENCED_LEADER_EPOCH) ||
    isError(error, kafkaErrors.FENCED_STATE_EPOCH)
  )
}

/**
 * Sends the state of one share-partition to its share coordinator. A write has the whole snapshot,
 * and those pages that have changed. One write is in flight at a time, and the next covers all the
 * changes made meanwhile. Failed writes are retried until the writer is closed.
 */
export class StateWriter {
  readonly #options: StateWriterOptions
  readonly #waiters = new Set<(error: KafkaError | undefined) => void>()
  /** A failed write may not have taken effect, so the next one repeats its pages. */
  #unconfirmedPages = new Map<bigint, EncodedPage | undefined>()
  #isDirty = false
  #isRunning = false
  #failures = 0
  #closeError: KafkaError | undefined
  /** The end offset of the last snapshot that was sent. */
  #endOffset: bigint | undefined

  constructor(options: StateWriterOptions) {
    this.#options = options
  }

  get isIdle(): boolean {
    return !this.#isRunning
  }

  /** Whether the latest write has failed. */
  get isFailing(): boolean {
    return this.#failures > 0
  }

  /** Requests a write of a snapshot that is taken after this call. */
  schedule(): void {
    this.#isDirty = true
    if (this.#isRunning) return
    this.#isRunning = true
    this.#run().catch(this.#options.onException)
  }

  /** Like `schedule`, and resolves once that snapshot is committed, or with an error. */
  commit(timeoutMs = commitTimeoutMs): Promise<KafkaError | undefined> {
    if (this.#closeError !== undefined) return Promise.resolve(this.#closeError)
    return new Promise((resolve) => {
      const complete = (error: KafkaError | undefined) => {
        timer.cancel()
        this.#waiters.delete(complete)
        resolve(error)
      }
      const timer = this.#options.clock.setTimer(timeoutMs, () => {
        if (!this.isFailing) this.#options.onSlow(timeoutMs)
        complete(timedOut)
      })
      this.#waiters.add(complete)
      this.schedule()
    })
  }

  close(error: KafkaError): void {
    this.#closeError = error
    for (const complete of this.#waiters) complete(error)
  }

  /**
   * Asserts that the snapshot's end offset never falls, because finished records would then look
   * new and be delivered again. An unclean election can truncate the log below that offset. The new
   * leader then lowers it when it loads the state (initial-state.ts), before it has a writer.
   */
  #takeSnapshot(): StoredSnapshot {
    const { snapshot, pages } = this.#options.takeChanges()
    this.#unconfirmedPages = new Map([...this.#unconfirmedPages, ...pages])
    const { endOffset } = snapshot
    assert(
      endOffset >= (this.#endOffset ?? endOffset),
      () => `The stored end offset must be >= ${this.#endOffset}, got ${endOffset}`,
    )
    this.#endOffset = endOffset
    return snapshot
  }

  async #run(): Promise<void> {
    const { clock, state, onCommitted, onFailure } = this.#options
    while (this.#isDirty) {
      // The requests of one event-loop tick share a write.
      await new Promise<void>((resolve) => clock.setImmediate(resolve))
      if (this.#closeError !== undefined) return
      this.#isDirty = false
      const covered = [...this.#waiters]
      const snapshot = this.#takeSnapshot()
      const error = await state.write(snapshot, this.#unconfirmedPages)
      if (this.#closeError !== undefined) return
      if (error === undefined) {
        this.#failures = 0
        this.#unconfirmedPages = new Map()
        for (const complete of covered) complete(undefined)
        onCommitted()
      } else {
        this.#isDirty = true
        const delayMs = backoffMs(retryBackoff, this.#failures++)
        onFailure(error)
        await sleep(clock, delayMs)
      }
    }
    this.#isRunning = false
  }
}
