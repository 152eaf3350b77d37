import type { Catalog, PersistentQuery } from '../catalog/catalog.ts'
import { SqlError } from '../errors.ts'
import {
  chosenPolicyOf,
  deadLetterTopicKey,
  deadLetterTopicOf,
  failurePolicyKey,
  failurePolicyOf,
} from '../topology/failure-policy.ts'
import type { Environment, StatementPlan } from './plan.ts'

const lateTopicKey = 'naru.query.late.rows.topic'

/** Empty if the query does not keep its late rows. */
export function lateTopicOf(properties: PersistentQuery['properties']): string {
  return String(properties[lateTopicKey] ?? '')
}

/**
 * Stores the failure policy with the query that `plan` starts. A script that is run again must not
 * undo what an operator has chosen since, so a replacement keeps what its session leaves open.
 */
export function withFailurePolicy(plan: StatementPlan, catalog: Catalog): StatementPlan {
  const { queries = [] } = plan.command ?? {}
  const [id = '', query] = queries.find(([, started]) => started) ?? []
  if (!query) return plan
  const [replaced] = queries.flatMap(([other]) => catalog.queries.get(other) ?? [])
  const own = query.properties
  const kept = replaced && failurePolicyOf({ properties: replaced.properties, isStored: true })
  const properties = {
    ...own,
    [failurePolicyKey]: own[failurePolicyKey] || kept || chosenPolicyOf(own),
    [deadLetterTopicKey]: own[deadLetterTopicKey] || replaced?.properties[deadLetterTopicKey] || '',
  }
  const changed = new Map(queries).set(id, { ...query, properties })
  return { ...plan, command: { ...plan.command, queries: [...changed] } }
}

/** Validates where the query that `plan` starts writes its dead letters and its late rows. */
export async function withSideTopics(
  plan: StatementPlan,
  environment: Environment,
): Promise<StatementPlan> {
  const [query] = plan.command?.queries?.flatMap(([, started]) => started ?? []) ?? []
  if (query === undefined) return plan
  const deadLetterTopic = deadLetterTopicOf(query.properties)
  if (deadLetterTopic === '') {
    throw new SqlError('INVALID_PROPERTY', `The policy dead-letter requires ${deadLetterTopicKey}`)
  }
  const lateTopic = lateTopicOf(query.properties)
  for (const [key, topic] of [
    [deadLetterTopicKey, deadLetterTopic],
    [lateTopicKey, lateTopic],
  ]) {
    if (topic && [...query.sources, query.sink].some((source) => source?.topic === topic)) {
      const message = `${key} must not be a source or the sink of the query, got ${topic}`
      throw new SqlError('INVALID_PROPERTY', message)
    }
  }
  if (lateTopic && (await environment.describeTopic(lateTopic)) === undefined) {
    throw new SqlError('UNKNOWN_TOPIC', `The topic ${lateTopic} for late rows does not exist`)
  }
  if (deadLetterTopic === undefined) return plan
  if ((await environment.describeTopic(deadLetterTopic)) === undefined) {
    throw new SqlError('UNKNOWN_TOPIC', `The dead-letter topic ${deadLetterTopic} does not exist`)
  }
  return { ...plan, writes: [...(plan.writes ?? []), deadLetterTopic] }
}
