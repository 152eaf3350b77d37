/** Rejects changes to `__consumer_offsets` that would lose committed offsets. Kafka allows them. */
import { type KafkaError, kafkaErrors, offsetsTopic } from '@naru/model'

const { INVALID_CONFIG, INVALID_TOPIC_EXCEPTION } = kafkaErrors

/** Configs that are always set when the topic is created. */
export function requiredConfigs(topic: string): Map<string, string> {
  return new Map(topic === offsetsTopic ? [['cleanup.policy', 'compact']] : [])
}

/** A null `value` stands for the broker's default. */
export function validateRequiredConfig(
  topic: string,
  name: string,
  value: string | null,
): KafkaError | undefined {
  const required = requiredConfigs(topic).get(name)
  if (required === undefined || value === required) return undefined
  const message = `${name} of ${topic} must be ${required}, got ${value ?? 'the broker default'}`
  return INVALID_CONFIG.withMessage(message)
}

export function validateDeletion(topic: string): KafkaError | undefined {
  if (topic !== offsetsTopic) return undefined
  const message = `Cannot delete ${topic}: it holds the offsets of all groups; delete groups instead`
  return INVALID_TOPIC_EXCEPTION.withMessage(message)
}

export function validateGrowth(topic: string): KafkaError | undefined {
  if (topic !== offsetsTopic) return undefined
  const message = `Cannot add partitions to ${topic}: groups are located by its partition count`
  return INVALID_TOPIC_EXCEPTION.withMessage(message)
}
