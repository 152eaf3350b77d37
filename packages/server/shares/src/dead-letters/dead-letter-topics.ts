/** Validates and creates dead-letter topics, and appends to their leaders on any broker. */
import { type Random, randomId } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type Result,
  type TopicConfig,
  type TopicPartition,
} from '@naru/model'
import { bytes, int32, string, struct } from '@naru/protocol'
import { clientOrigin, type Partitions, produce, type TopicConfigs } from '@naru/replicas'
import type { LeaderChannel } from '../leader-channel.ts'

export interface DeadLetterTopicsOptions {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'submit'>
  readonly partitions: Pick<Partitions, 'getLeader' | 'getTrustedLeader' | 'rejections'>
  readonly topicConfigs: Pick<TopicConfigs, 'of'>
  readonly channel: LeaderChannel
  readonly random: Random
  /** `errors.deadletterqueue.topic.name.prefix` */
  readonly prefix: string
  /** `errors.deadletterqueue.auto.create.topics.enable` */
  readonly createsTopics: boolean
}

export interface DeadLetterTarget extends TopicPartition {
  readonly config: TopicConfig
}

type Append = TopicPartition & { readonly batch: Buffer }

const { INVALID_CONFIG, INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION } = kafkaErrors
const enableConfig = 'errors.deadletterqueue.group.enable'
const timeoutMs = 5_000
const produceVersion = 13

export class DeadLetterTopics {
  /** Resolves once the batch is committed. It is validated like that of any producer. */
  readonly append: (request: Append) => Promise<Result<undefined>>
  readonly #options: DeadLetterTopicsOptions

  constructor(options: DeadLetterTopicsOptions) {
    this.#options = options
    this.append = options.channel.register({
      name: 'appendDeadLetters',
      request: struct({ topic: string, partition: int32, batch: bytes }),
      sizeOf: ({ topic, batch }) => topic.length + batch.length,
      route: ({ topic, partition }) => {
        const leader = options.metadata.image.topics.get(topic)?.partitions[partition]?.leader ?? -1
        return leader < 0 ? kafkaErrors.LEADER_NOT_AVAILABLE : leader
      },
      handle: (request) => this.#appendLocally(request),
    })
  }

  /**
   * The partition for the dead letters of `sourcePartition`, as in Kafka. No ACL applies, so the
   * prefix and the topic's consent are what keeps a group from writing to any topic.
   */
  async resolve(topic: string, sourcePartition: number): Promise<Result<DeadLetterTarget>> {
    const { metadata, topicConfigs, prefix } = this.#options
    if (topic.startsWith('__'))
      return INVALID_TOPIC_EXCEPTION.withMessage('Its name must not start with "__"')
    if (!topic.startsWith(prefix))
      return INVALID_TOPIC_EXCEPTION.withMessage(`Its name must start with "${prefix}"`)
    const error = metadata.image.topics.has(topic) ? undefined : await this.#create(topic)
    const count = metadata.image.topics.get(topic)?.partitions.length ?? 0
    if (count === 0) return error ?? UNKNOWN_TOPIC_OR_PARTITION
    const config = topicConfigs.of(topic)
    if (!config.acceptsDeadLetters)
      return INVALID_CONFIG.withMessage(`Its ${enableConfig} must be true, got false`)
    return { topic, partition: sourcePartition % count, config }
  }

  async #create(name: string): Promise<KafkaError | undefined> {
    const { metadata, random, createsTopics } = this.#options
    if (!createsTopics) {
      const message = `It does not exist; create it with ${enableConfig}=true`
      return UNKNOWN_TOPIC_OR_PARTITION.withMessage(message)
    }
    const configs = [{ name: enableConfig, value: 'true' }]
    const topic = { name, partitions: -1, replicationFactor: -1, assignments: [], configs }
    const created = await metadata.submit(
      { type: 'createTopic', topic, topicId: randomId(random), validateOnly: false },
      timeoutMs,
    )
    return isError(created) ? created : undefined
  }

  #appendLocally({ topic, partition, batch }: Append): Promise<Result<undefined>> {
    // The log takes ownership of the bytes, and a retry sends the same batch again.
    const request = { topic, partition, bytes: Buffer.from(batch), produceVersion, timeoutMs }
    return new Promise((resolve) =>
      produce(this.#options.partitions, { ...request, origin: clientOrigin, acks: -1 }, (result) =>
        resolve(result.error.code === 0 ? undefined : result.error),
      ),
    )
  }
}
