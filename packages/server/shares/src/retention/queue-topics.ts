/**
 * Maintains the metadata's list of the topics that each queue reads. Retention must keep the
 * unfinished records of queues, and learns from these lists which queues to ask about a topic.
 *
 * A list is *incomplete*, and contains `anyTopic`, if it is full or has not been compared with the
 * queue's stored state yet. The topics of such a queue are requested from its share coordinator.
 */
import { mapConcurrently } from '@naru/async'
import type { MetadataRuntime } from '@naru/consensus'
import {
  anyTopic,
  type QueueTopicsChange,
  queuesOf,
  queueTopicsOf,
  queueTopicsRecords,
} from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result, type TopicId } from '@naru/model'
import { partitionKey } from '../leader/share-sessions.ts'
import type { ShareProgress, ShareStateStore } from '../ports.ts'

type Metadata = Pick<MetadataRuntime, 'image' | 'submit'>
/** By partition key. */
type Positions = ReadonlyMap<string, ShareProgress>

/** What the coordinators know of the queues whose lists are incomplete. */
interface UnlistedQueues {
  readonly byTopic: Map<TopicId, string[]>
  /** A queue whose coordinator is unavailable, and which may therefore read any topic. */
  unavailable?: string
}

const timeoutMs = 5_000
export const maxConcurrentQueues = 16

export class QueueTopics {
  readonly #metadata: Metadata
  readonly #store: Pick<ShareStateStore, 'describe'>
  /** The requests in flight by group id, which all partitions of this broker share. */
  readonly #positions = new Map<string, Promise<Result<Positions>>>()
  #unlisted: Promise<UnlistedQueues> | undefined

  constructor(metadata: Metadata, store: Pick<ShareStateStore, 'describe'>) {
    this.#metadata = metadata
    this.#store = store
  }

  /**
   * Lists topics that a group has subscribed to, if it is a queue. Workers must be able to join
   * without a controller, so a failure is left to the next sweep of the share coordinator.
   */
  async add(group: string, topics: readonly string[]): Promise<void> {
    await this.#alter({ group, added: topics, removed: [] })
  }

  /** Removes the given topics, or all, from a queue's list. The caller deletes their state. */
  remove(group: string, topics?: readonly string[]): Promise<KafkaError | undefined> {
    const removed = topics ?? queueTopicsOf(this.#metadata.image, group)
    return this.#alter({ group, added: [], removed })
  }

  /** Completes the list of a queue, given all topics in which it has state. */
  async complete(group: string, topicIds: Iterable<TopicId>): Promise<void> {
    const { topicsById } = this.#metadata.image
    const added = Array.from(topicIds, (topicId) => topicsById.get(topicId)?.name)
    // An unknown id may be a topic that this broker has yet to learn of, so the list then stays
    // incomplete.
    if (added.every((name) => name !== undefined))
      await this.#alter({ group, added, removed: [anyTopic] })
  }

  /** An upper bound of the number of queues that read a topic, from the metadata alone. */
  maxQueueCount(topic: string): number {
    const { image } = this.#metadata
    return queuesOf(image, topic).size + queuesOf(image, anyTopic).size
  }

  /** The queues that read a topic. There may be more if `unavailable` is set. */
  async queuesOf({ topic, topicId }: { topic: string; topicId: TopicId }) {
    this.#unlisted ??= this.#findUnlisted().finally(() => {
      this.#unlisted = undefined
    })
    const { byTopic, unavailable } = await this.#unlisted
    const listed = queuesOf(this.#metadata.image, topic)
    return { groupIds: listed.union(new Set(byTopic.get(topicId))), unavailable }
  }

  /** The committed positions of a group. */
  positionsOf(groupId: string): Promise<Result<Positions>> {
    const positions =
      this.#positions.get(groupId) ??
      this.#store
        .describe(groupId)
        .then((all) => (isError(all) ? all : new Map(all.map((it) => [partitionKey(it), it]))))
        .finally(() => this.#positions.delete(groupId))
    this.#positions.set(groupId, positions)
    return positions
  }

  async #findUnlisted(): Promise<UnlistedQueues> {
    const found: UnlistedQueues = { byTopic: new Map() }
    const groupIds = queuesOf(this.#metadata.image, anyTopic)
    await mapConcurrently(groupIds, maxConcurrentQueues, async (groupId) => {
      if (found.unavailable !== undefined) return
      const positions = await this.positionsOf(groupId)
      if (isError(positions)) {
        found.unavailable = groupId
        return
      }
      const topicIds = new Set(positions.values().map(({ topicId }) => topicId))
      for (const topicId of topicIds) {
        const readers = found.byTopic.get(topicId) ?? []
        readers.push(groupId)
        found.byTopic.set(topicId, readers)
      }
      await this.complete(groupId, topicIds)
    })
    return found
  }

  async #alter(change: QueueTopicsChange): Promise<KafkaError | undefined> {
    if (queueTopicsRecords(this.#metadata.image, change).length === 0) return undefined
    const result = await this.#metadata.submit({ type: 'alterQueueTopics', ...change }, timeoutMs)
    // Group clients retry COORDINATOR_NOT_AVAILABLE, but not the error codes of a controller.
    return isError(result)
      ? kafkaErrors.COORDINATOR_NOT_AVAILABLE.withMessage(result.message)
      : undefined
  }
}
