/** Configs as the Kafka and gRPC APIs report them. */
import type { MetadataImage } from '@naru/metadata'
import { kafkaErrors, type Result, validateTopicName } from '@naru/model'
import type { DescribedConfig, TopicConfigs } from '@naru/replicas'

/** A config of a topic, broker or group. Only broker configs can be sensitive or read-only. */
export interface ResourceConfig extends DescribedConfig {
  readonly isSensitive?: boolean
  readonly isReadOnly?: boolean
}

/** Describes every config of a topic, or fails if the topic does not exist. */
export function describeTopicConfigs(
  image: MetadataImage,
  topicConfigs: Pick<TopicConfigs, 'describe'>,
  topic: string,
): Result<readonly ResourceConfig[]> {
  const invalid = validateTopicName(topic)
  if (invalid !== undefined) return kafkaErrors.INVALID_TOPIC_EXCEPTION.withMessage(invalid)
  if (image.topics.has(topic)) return topicConfigs.describe(topic)
  return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(`Topic ${topic} does not exist`)
}

/** Null for a secret and for an unset value. Strings and lists are empty rather than unset. */
export function visibleValue({ value, type, isSensitive }: ResourceConfig): string | null {
  const isUnset = value === '' && type !== 'string' && type !== 'list'
  return isSensitive || isUnset ? null : value
}
