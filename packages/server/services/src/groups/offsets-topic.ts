import { type Random, randomId } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { placeReplicas, type TopicImage } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, offsetsTopic, type Result } from '@naru/model'

export interface OffsetsTopicOptions {
  readonly metadata: MetadataRuntime
  readonly random: Random
  /** `offsets.topic.num.partitions` */
  readonly partitions: number
  /**
   * `offsets.topic.replication.factor`. Undefined: three, or the number of brokers if that is
   * lower.
   */
  readonly replicationFactor: number | undefined
  readonly configs: readonly { readonly name: string; readonly value: string }[]
}

const defaultReplicationFactor = 3
const createTimeoutMs = 5_000

/** Creates `__consumer_offsets` when a group is first used. */
export class OffsetsTopic {
  readonly #options: OffsetsTopicOptions
  #creating: Promise<KafkaError | undefined> | undefined

  constructor(options: OffsetsTopicOptions) {
    this.#options = options
  }

  get image(): TopicImage | undefined {
    return this.#options.metadata.image.topics.get(offsetsTopic)
  }

  async ensure(): Promise<Result<TopicImage>> {
    if (this.image !== undefined) return this.image
    this.#creating ??= this.#create().finally(() => {
      this.#creating = undefined
    })
    const error = await this.#creating
    return this.image ?? error ?? kafkaErrors.COORDINATOR_NOT_AVAILABLE
  }

  /**
   * Placement includes offline brokers, which create their replicas when they return. A new cluster
   * waits for its brokers to register; otherwise the replication factor would be permanently too
   * low.
   */
  async #create(): Promise<KafkaError | undefined> {
    const { metadata, random, partitions: count, configs } = this.#options
    const brokers = [...metadata.image.brokers.values()]
    const expected = Math.min(
      defaultReplicationFactor,
      Math.max(brokers.length, metadata.voterIds.length),
    )
    const replicationFactor = this.#options.replicationFactor ?? expected
    if (brokers.length < replicationFactor) return kafkaErrors.COORDINATOR_NOT_AVAILABLE
    const placed = placeReplicas(brokers, { firstPartition: 0, count, replicationFactor, start: 0 })
    const created = await metadata.submit(
      {
        type: 'createTopic',
        topicId: randomId(random),
        validateOnly: false,
        topic: {
          name: offsetsTopic,
          partitions: -1,
          replicationFactor: -1,
          configs: [...configs],
          assignments: placed.map((replicas, partition) => ({ partition, replicas })),
        },
      },
      createTimeoutMs,
    )
    return isError(created) ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : undefined
  }
}
