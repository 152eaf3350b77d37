/** What a query does with a record that it cannot read, evaluate or write. */
import { SchemaRegistryError } from '@naru/serdes'
import type { Properties } from '../catalog/catalog.ts'
import { EvaluationError } from '../errors.ts'
import { semanticsOf } from '../semantics.ts'

export const failurePolicies = ['skip', 'stop', 'dead-letter'] as const
export type FailurePolicy = (typeof failurePolicies)[number]

export const failurePolicyKey = 'naru.query.failure.policy'

/** The policy that a session names, or else the default of its semantics. */
export const chosenPolicyOf = (properties: Properties) =>
  (properties[failurePolicyKey] ||
    (semanticsOf(properties) === 'ksqldb' ? 'skip' : 'stop')) as FailurePolicy

export function failurePolicyOf(query: {
  readonly properties: Properties
  readonly isStored?: boolean | undefined
}): FailurePolicy {
  // A query that was stored before the property existed has always skipped.
  if (query.isStored) return (query.properties[failurePolicyKey] ?? 'skip') as FailurePolicy
  // Only a stored query writes dead letters.
  return chosenPolicyOf(query.properties) === 'skip' ? 'skip' : 'stop'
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
