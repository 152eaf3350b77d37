import type { MetadataImage } from '@naru/metadata'
import { type KafkaError, kafkaErrors } from '@naru/model'

/** How long a deleted topic may take to be created again, which its readers see as a gap. */
const maxAbsenceMs = 10_000

/** Follows the deletion and recreation of the topics of a `Consume` stream. */
export class SubscribedTopics {
  readonly names: readonly string[]
  readonly #image: Pick<MetadataImage, 'topics' | 'topicsById'>
  readonly #missingSinceMs = new Map<string, number>()
  /** An id that the image has never had may belong to a topic that is newer than the image. */
  readonly #seenIds = new Set<string>()

  constructor(names: readonly string[], image: Pick<MetadataImage, 'topics' | 'topicsById'>) {
    this.names = names
    this.#image = image
  }

  /** Must be called periodically. Returns an error once a topic has been missing for too long. */
  check(nowMs: number): KafkaError | undefined {
    for (const name of this.names) {
      const topic = this.#image.topics.get(name)
      const sinceMs = this.#missingSinceMs.get(name) ?? nowMs
      if (topic !== undefined) {
        this.#seenIds.add(topic.topicId)
        this.#missingSinceMs.delete(name)
      } else if (nowMs - sinceMs < maxAbsenceMs) this.#missingSinceMs.set(name, sinceMs)
      else return kafkaErrors.UNKNOWN_TOPIC_ID.withMessage(`Topic ${name} was deleted`)
    }
    return undefined
  }

  isDeleted(topicId: string): boolean {
    return this.#seenIds.has(topicId) && !this.#image.topicsById.has(topicId)
  }
}
