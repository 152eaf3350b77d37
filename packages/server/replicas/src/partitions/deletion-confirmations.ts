/**
 * Reports completed local deletions to the controller. A deleted topic stays in the metadata until
 * all its brokers have confirmed.
 */

import { Backoff } from '@naru/async'
import type { Clock, Logger, Timer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { isError, type NodeId, type TopicId, topicPartitionKey } from '@naru/model'

/** `partition` is -1 for an entire topic. */
export interface Deletion {
  readonly topicId: TopicId
  readonly partition: number
}

const maxDeletions = 2_000
const retryBackoff = { initialMs: 1_000, maxMs: 30_000 }

export interface DeletionConfirmationsOptions {
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'submit' | 'image'>
  readonly clock: Clock
  readonly logger: Logger
}

export class DeletionConfirmations {
  readonly #options: DeletionConfirmationsOptions
  /** Bounded, because entries that the metadata no longer lists are dropped before each request. */
  readonly #pending = new Map<string, Deletion>()
  readonly #backoff: Backoff
  #timer: Timer | undefined
  #isInFlight = false
  #isStopped = false

  constructor(options: DeletionConfirmationsOptions) {
    this.#options = options
    this.#backoff = new Backoff(options.clock, retryBackoff)
  }

  add(deletions: readonly Deletion[]): void {
    for (const deletion of deletions) {
      this.#pending.set(topicPartitionKey(deletion.topicId, deletion.partition), deletion)
    }
    if (this.#timer === undefined) this.#confirm()
  }

  /** Unconfirmed deletions are rediscovered at the next startup. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #confirm(): void {
    if (this.#isInFlight || this.#isStopped) return
    const batch = this.#nextBatch()
    if (batch.size === 0) return
    this.#isInFlight = true
    void this.#submit(batch).finally(() => {
      this.#isInFlight = false
      if (this.#timer === undefined) this.#confirm()
    })
  }

  async #submit(batch: ReadonlyMap<string, Deletion>): Promise<void> {
    const { nodeId, metadata, logger } = this.#options
    const deletions = [...batch.values()]
    const response = await metadata.submit({ type: 'confirmDeletion', nodeId, deletions })
    if (!isError(response)) {
      this.#backoff.reset()
      for (const [key, deletion] of batch) {
        // The replica may have been added and removed again meanwhile.
        if (this.#pending.get(key) === deletion) this.#pending.delete(key)
      }
      return
    }
    if (this.#isStopped) return
    logger.warn('deletions-unconfirmed', { count: deletions.length, reason: response.message })
    this.#timer = this.#backoff.schedule(() => {
      this.#timer = undefined
      this.#confirm()
    })
  }

  /**
   * Drops confirmations that the controller no longer expects: already applied, or the replica was
   * reassigned back.
   */
  #nextBatch(): Map<string, Deletion> {
    const batch = new Map<string, Deletion>()
    for (const [key, deletion] of this.#pending) {
      if (!this.#isAwaited(deletion)) this.#pending.delete(key)
      else if (batch.size < maxDeletions) batch.set(key, deletion)
    }
    return batch
  }

  #isAwaited({ topicId, partition }: Deletion): boolean {
    const { image } = this.#options.metadata
    const pendingBrokers =
      partition === -1
        ? image.deletedTopics.get(topicId)?.pendingBrokers
        : image.topicsById.get(topicId)?.partitions[partition]?.removedReplicas
    return pendingBrokers?.includes(this.#options.nodeId) ?? false
  }
}
