/** Tracks the metadata not yet sent to one watcher: a full snapshot first, then deltas. */
import type { BrokerImage, MetadataImage, TopicImage } from '@naru/metadata'
import type { NodeId } from '@naru/model'

export interface MetadataUpdate {
  /** Current state of new or changed brokers. */
  readonly brokers: readonly BrokerImage[]
  readonly removedBrokerIds: readonly NodeId[]
  readonly topics: readonly TopicImage[]
  /** By name. */
  readonly deletedTopics: readonly string[]
  /** Whether the watcher is up to date after this update. */
  readonly isComplete: boolean
}

/** Deletions apply before creations, which may reuse the same names. */
export interface TopicChanges {
  readonly deleted: readonly string[]
  readonly created: readonly string[]
  readonly changed: readonly string[]
}

/** Maximum partitions per update, which amounts to a few hundred KB. */
const maxUpdateSize = 10_000
/** The overhead of a topic, in units of partitions. */
const topicSize = 10

export class MetadataWatch {
  readonly #image: MetadataImage
  readonly #requested: ReadonlySet<string> | undefined
  readonly #brokers = new Map<NodeId, BrokerImage>()
  /** Names of changed topics, and whether the watcher knows a topic of that name. */
  readonly #topics = new Map<string, boolean>()

  /** `requested` lists the topics to watch; undefined watches all. */
  constructor(image: MetadataImage, requested: readonly string[] | undefined) {
    this.#image = image
    this.#requested = requested && new Set(requested)
    this.enqueue({ deleted: [], created: [...image.topics.keys()], changed: [] })
  }

  get isBehind(): boolean {
    const { brokers } = this.#image
    if (this.#topics.size > 0 || brokers.size !== this.#brokers.size) return true
    return [...brokers].some(([nodeId, broker]) => this.#brokers.get(nodeId) !== broker)
  }

  enqueue({ deleted, created, changed }: TopicChanges): void {
    for (const name of deleted.filter(this.#isWatched)) {
      // A topic created and deleted between updates is never reported.
      if (this.#topics.get(name) === false) this.#topics.delete(name)
      else this.#topics.set(name, true)
    }
    for (const name of created.filter(this.#isWatched)) {
      if (!this.#topics.has(name)) this.#topics.set(name, false)
    }
    for (const name of changed.filter(this.#isWatched)) {
      if (!this.#topics.has(name)) this.#topics.set(name, true)
    }
  }

  /** Dequeues as many pending changes as fit in one update. */
  next(): MetadataUpdate {
    const brokers = this.#changedBrokers()
    const topics: TopicImage[] = []
    const deletedTopics: string[] = []
    let size = 0
    for (const name of this.#topics.keys()) {
      if (size >= maxUpdateSize) break
      const topic = this.#image.topics.get(name)
      if (topic === undefined) deletedTopics.push(name)
      else topics.push(topic)
      size += topicSize + (topic?.partitions.length ?? 0)
      this.#topics.delete(name)
    }
    return { ...brokers, topics, deletedTopics, isComplete: this.#topics.size === 0 }
  }

  #changedBrokers(): Pick<MetadataUpdate, 'brokers' | 'removedBrokerIds'> {
    const current = this.#image.brokers
    const removedBrokerIds = [...this.#brokers.keys()].filter((nodeId) => !current.has(nodeId))
    for (const nodeId of removedBrokerIds) this.#brokers.delete(nodeId)
    const brokers = [...current.values()].filter(
      (broker) => this.#brokers.get(broker.nodeId) !== broker,
    )
    for (const broker of brokers) this.#brokers.set(broker.nodeId, broker)
    return { brokers, removedBrokerIds }
  }

  readonly #isWatched = (name: string) => this.#requested?.has(name) ?? true
}
