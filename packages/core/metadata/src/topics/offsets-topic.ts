/** Rejects changes to `__consumer_offsets` that would lose committed offsets. Kafka allows them. */
import { kafkaErrors, offsetsTopic } from '@naru/model'
import { type Rejection, rejectWith } from '../decision.ts'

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
): Rejection | undefined {
  const required = requiredConfigs(topic).get(name)
  if (required === undefined || value === required) return undefined
  const message = `${name} of ${topic} must be ${required}, got ${value ?? 'the broker default'}`
  return rejectWith(INVALID_CONFIG, message)
}

export function validateDeletion(topic: string): Rejection | undefined {
  if (topic !== offsetsTopic) return undefined
  const message = `Cannot delete ${topic}: it holds the offsets of all groups; delete groups instead`
  return rejectWith(INVALID_TOPIC_EXCEPTION, message)
}

export function validateGrowth(topic: string): Rejection | undefined {
  if (topic !== offsetsTopic) return undefined
  const message = `Cannot add partitions to ${topic}: groups are located by its partition count`
  return rejectWith(INVALID_TOPIC_EXCEPTION, message)
}
