/** Detects client-visible topic changes. Many metadata records do not affect clients. */
import type { MetadataImage, MetadataRecord, PartitionImage, TopicImage } from '@naru/metadata'
import type { NodeId, TopicId } from '@naru/model'
import type { TopicChanges } from './metadata-watch.ts'

type Changes = Record<keyof TopicChanges, string[]>

export class TopicComparison {
  readonly #image: MetadataImage
  /** Topic state as of the last comparison. */
  readonly #previous = new Map<TopicId, TopicImage>()

  constructor(image: MetadataImage) {
    this.#image = image
    for (const topic of image.topics.values()) this.#track(topic)
  }

  /** `records` must already be applied to the image. */
  diff(records: readonly MetadataRecord[]): TopicChanges {
    const changes: Changes = { deleted: [], created: [], changed: [] }
    const topicIds = records.flatMap((record) => ('topicId' in record ? [record.topicId] : []))
    for (const topicId of new Set(topicIds)) this.#compare(topicId, changes)
    // A snapshot has no records for deleted topics.
    if (this.#previous.size > this.#image.topicsById.size) {
      for (const topicId of [...this.#previous.keys()]) this.#compare(topicId, changes)
    }
    return changes
  }

  #compare(topicId: TopicId, changes: Changes): void {
    const before = this.#previous.get(topicId)
    const current = this.#image.topicsById.get(topicId)
    if (current !== undefined && (before === undefined || !topicsEqual(before, current))) {
      changes[before === undefined ? 'created' : 'changed'].push(current.name)
      this.#track(current)
    } else if (current === undefined && before !== undefined) {
      changes.deleted.push(before.name)
      this.#previous.delete(topicId)
    }
  }

  #track(topic: TopicImage): void {
    this.#previous.set(topic.topicId, { ...topic, partitions: [...topic.partitions] })
  }
}

function topicsEqual(
  { partitions: before }: TopicImage,
  { partitions: current }: TopicImage,
): boolean {
  return (
    before.length === current.length &&
    before.every((partition, index) => partitionsEqual(partition, current[index] as PartitionImage))
  )
}

function partitionsEqual(a: PartitionImage, b: PartitionImage): boolean {
  if (a === b) return true
  return (
    a.leader === b.leader &&
    a.leaderEpoch === b.leaderEpoch &&
    idsEqual(a.replicas, b.replicas) &&
    idsEqual(a.isr, b.isr) &&
    idsEqual(a.addingReplicas, b.addingReplicas) &&
    idsEqual(a.removingReplicas, b.removingReplicas)
  )
}

function idsEqual(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((nodeId, index) => nodeId === b[index])
}
