/** What a query does with a record that it cannot read, evaluate or write. */
import { SchemaRegistryError } from '@naru/serdes'
import type { Properties } from '../catalog/catalog.ts'
import { EvaluationError } from '../errors.ts'

export const failurePolicies = ['skip', 'stop', 'dead-letter'] as const
export type FailurePolicy = (typeof failurePolicies)[number]

export const failurePolicyKey = 'naru.query.failure.policy'

/** Only a stored query writes dead letters. */
export function failurePolicyOf(query: {
  readonly properties: Properties
  readonly isStored?: boolean | undefined
}): FailurePolicy {
  const policy = (query.properties[failurePolicyKey] ?? 'skip') as FailurePolicy
  return policy === 'dead-letter' && !query.isStored ? 'skip' : policy
}

export const deadLetterTopicKey = 'naru.query.dead.letter.topic'

/** The topic to which a stored query with these properties writes its dead letters, if it does. */
export function deadLetterTopicOf(properties: Properties): string | undefined {
  if (properties[failurePolicyKey] !== 'dead-letter') return undefined
  return String(properties[deadLetterTopicKey] ?? '')
}

/** An expression has failed, and the policy fails its whole record instead of yielding NULL. */
export class RecordError extends EvaluationError {}

const schemaNotFound = 40403

/** Whether a record failed through no fault of its own, so that it must be retried. */
export const isOutage = (cause: unknown) =>
  cause instanceof SchemaRegistryError && cause.errorCode !== schemaNotFound
