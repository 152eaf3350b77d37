/**
 * Creates, alters and deletes topics through the controller. Calls resolve when the partitions are
 * usable or the timeout expires.
 */
import { type Random, randomId } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { ConfigChange, NewTopic, ResponseOf } from '@naru/metadata'
import { errorOf, type KafkaError, type NodeId, type Result, type TopicId } from '@naru/model'
import { type PromotionPorts, preparePromotion } from './mirror-promotion.ts'

export interface TopicsOptions extends PromotionPorts {
  readonly metadata: MetadataRuntime
  readonly random: Random
}

export type CreatedTopic = ResponseOf<'createTopic'>

export class Topics {
  readonly #options: TopicsOptions

  constructor(options: TopicsOptions) {
    this.#options = options
  }

  create(
    topic: NewTopic,
    validateOnly: boolean,
    timeoutMs?: number,
  ): Promise<Result<CreatedTopic>> {
    const { metadata, random } = this.#options
    const topicId = randomId(random)
    return metadata.submit({ type: 'createTopic', topic, topicId, validateOnly }, timeoutMs)
  }

  delete(
    topic: { name: string | null; topicId: TopicId },
    timeoutMs?: number,
  ): Promise<Result<ResponseOf<'deleteTopic'>>> {
    return this.#options.metadata.submit({ type: 'deleteTopic', ...topic }, timeoutMs)
  }

  /** Adds partitions; `count` is the new total. */
  async createPartitions(
    request: { name: string; count: number; assignments: readonly (readonly NodeId[])[] | null },
    validateOnly: boolean,
    timeoutMs?: number,
  ): Promise<KafkaError | undefined> {
    const command = { type: 'createPartitions', ...request, validateOnly } as const
    return errorOf(await this.#options.metadata.submit(command, timeoutMs))
  }

  /** Incrementally alters a topic's config overrides. */
  async alterConfig(
    topic: string,
    changes: readonly ConfigChange[],
    validateOnly: boolean,
  ): Promise<KafkaError | undefined> {
    const rejection = validateOnly
      ? undefined
      : await preparePromotion(this.#options, topic, changes)
    const command = { type: 'alterTopicConfig', topic, changes, validateOnly } as const
    return rejection ?? errorOf(await this.#options.metadata.submit(command))
  }

  /** Replaces all of a topic's config overrides. */
  async replaceConfig(
    topic: string,
    configs: readonly { name: string; value: string | null }[],
    validateOnly: boolean,
  ): Promise<KafkaError | undefined> {
    const changes = configs.map((config) => ({ ...config, operation: 'set' }) as const)
    const rejection = validateOnly
      ? undefined
      : await preparePromotion(this.#options, topic, changes)
    const command = { type: 'replaceTopicConfig', topic, configs, validateOnly } as const
    return rejection ?? errorOf(await this.#options.metadata.submit(command))
  }
}
