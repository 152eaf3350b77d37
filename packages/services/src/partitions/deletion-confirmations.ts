/**
 * Tells the controller which deletions this broker has carried out. The metadata keep a deleted topic until all its brokers have confirmed
 * that.
 */
import type { Clock, Logger, Timer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { isRefusal } from '@naru/metadata'
import type { TopicId } from '@naru/model'
import { type NodeId, topicPartitionKey } from '@naru/model'

/** `partition` is -1 for all of a deleted topic. */
export interface Deletion {
  readonly topicId: TopicId
  readonly partition: number
}

const deletionsMax = 2_000
/** Pause before a retry; doubles each time. */
const retryMsMin = 1_000
const retryMsMax = 30_000

export interface DeletionConfirmationsOptions {
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'submit' | 'image'>
  readonly clock: Clock
  readonly logger: Logger
}

export class DeletionConfirmations {
  readonly #options: DeletionConfirmationsOptions
  /** Bounded: what the metadata do not know is dropped before it is sent. */
  readonly #due = new Map<string, Deletion>()
  #retryMs = retryMsMin
  #timer: Timer | undefined
  #isBusy = false
  #isStopped = false

  constructor(options: DeletionConfirmationsOptions) {
    this.#options = options
  }

  add(deletions: readonly Deletion[]): void {
    for (const deletion of deletions) {
      this.#due.set(topicPartitionKey(deletion.topicId, deletion.partition), deletion)
    }
    if (this.#timer === undefined) this.#confirm()
  }

  /** The next start finds unconfirmed deletions again. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #confirm(): void {
    if (this.#isBusy || this.#isStopped) return
    const asked = this.#take()
    if (asked.size === 0) return
    this.#isBusy = true
    void this.#submit(asked).finally(() => {
      this.#isBusy = false
      if (this.#timer === undefined) this.#confirm()
    })
  }

  async #submit(asked: ReadonlyMap<string, Deletion>): Promise<void> {
    const { nodeId, metadata, clock, logger } = this.#options
    const deletions = [...asked.values()]
    const answer = await metadata.submit({ type: 'confirmDeletion', nodeId, deletions })
    if (!isRefusal(answer)) {
      this.#retryMs = retryMsMin
      for (const [key, deletion] of asked) {
        // The replica may have been added and removed again meanwhile.
        if (this.#due.get(key) === deletion) this.#due.delete(key)
      }
      return
    }
    if (this.#isStopped) return
    logger.warn('deletions-unconfirmed', { count: deletions.length, reason: answer.message })
    this.#timer = clock.setTimer(this.#retryMs, () => {
      this.#timer = undefined
      this.#confirm()
    })
    this.#retryMs = Math.min(2 * this.#retryMs, retryMsMax)
  }

  /** Drops confirmations that the controller does not wait for: it has them already, or the replica is to return. */
  #take(): Map<string, Deletion> {
    const taken = new Map<string, Deletion>()
    for (const [key, deletion] of this.#due) {
      if (!this.#isAwaited(deletion)) this.#due.delete(key)
      else if (taken.size < deletionsMax) taken.set(key, deletion)
    }
    return taken
  }

  #isAwaited({ topicId, partition }: Deletion): boolean {
    const { image } = this.#options.metadata
    const holders =
      partition === -1
        ? image.deletedTopics.get(topicId)?.holders
        : image.topicsById.get(topicId)?.partitions[partition]?.removedReplicas
    return holders?.includes(this.#options.nodeId) ?? false
  }
}
