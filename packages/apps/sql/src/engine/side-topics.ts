/** Where a persistent query writes its dead letters and its late rows. */
import type { Catalog, PersistentQuery } from '../catalog/catalog.ts'
import { SqlError } from '../errors.ts'
import { mayHaveLateRows } from '../plan/late-rows.ts'
import { semanticsOf } from '../semantics.ts'
import {
  chosenPolicyOf,
  deadLetterTopicKey,
  deadLetterTopicOf,
  failurePolicyKey,
  failurePolicyOf,
} from '../topology/failure-policy.ts'
import { replan } from './compile-query.ts'
import type { Environment, NewTopic, StatementPlan } from './plan.ts'

export const lateTopicKey = 'naru.query.late.rows.topic'

/** Empty unless the user has chosen the topic for the query's late rows. */
export const namedLateTopicOf = ({ properties }: PersistentQuery) =>
  String(properties[lateTopicKey] ?? '')

/** A generated id ends with a unique number, and any other has only these characters. */
const topicNameOf = (queryId: string) => queryId.replace(/\W/g, '_')

/** The query that a plan starts or replaces. */
const queryOf = ({ command }: StatementPlan) =>
  command?.queries?.flatMap(([, query]) => query ?? []).at(0)

function withQuery(plan: StatementPlan, query: PersistentQuery): StatementPlan {
  const queries = [...new Map(plan.command?.queries).set(query.id, query)]
  return { ...plan, command: { ...plan.command, queries } }
}

/**
 * Stores with the query that `plan` starts what it does with failed and late rows. A script that is
 * run again must not undo a `RESUME`, so a replacement keeps what its session leaves open.
 */
export function withPolicies(
  plan: StatementPlan,
  catalog: Catalog,
  { functions }: Environment,
): StatementPlan {
  const query = queryOf(plan)
  if (query === undefined) return plan
  const [replaced] = plan.command?.queries?.flatMap(([id]) => catalog.queries.get(id) ?? []) ?? []
  const own = query.properties
  const keptPolicy = replaced && failurePolicyOf({ ...replaced, isStored: true })
  const properties = {
    ...own,
    [failurePolicyKey]: own[failurePolicyKey] || keptPolicy || chosenPolicyOf(own),
    [deadLetterTopicKey]: own[deadLetterTopicKey] || replaced?.properties[deadLetterTopicKey] || '',
  }
  const continuesWithout = replaced?.id === query.id && !namedLateTopicOf(replaced)
  const needsLateTopic =
    !continuesWithout &&
    !namedLateTopicOf(query) &&
    semanticsOf(own) === 'standard' &&
    mayHaveLateRows(replan(query, functions))
  const lateTopicName =
    replaced?.lateTopicName ?? (needsLateTopic ? topicNameOf(query.id) : undefined)
  return withQuery(plan, { ...query, properties, lateTopicName, skips: replaced?.skips })
}

/** A dead letter has the timestamp of its record, which a retention time could expire at once. */
const deadLetterConfigs = { 'cleanup.policy': 'delete', 'retention.ms': '-1' }

/** Validates the topics that the user has named, and adds the default one for dead letters. */
export async function withSideTopics(
  plan: StatementPlan,
  environment: Environment,
): Promise<StatementPlan> {
  const query = queryOf(plan)
  if (query === undefined) return plan
  const defaultTopic = `dlq.${topicNameOf(query.id)}`
  const named = deadLetterTopicOf(query.properties)
  const deadLetterTopic = named === '' ? defaultTopic : named
  const lateTopic = namedLateTopicOf(query)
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
  const exists = (await environment.describeTopic(deadLetterTopic)) !== undefined
  if (!exists && deadLetterTopic !== defaultTopic) {
    throw new SqlError('UNKNOWN_TOPIC', `The dead-letter topic ${deadLetterTopic} does not exist`)
  }
  const created: NewTopic = {
    name: deadLetterTopic,
    partitions: 1,
    replicas: undefined,
    configs: deadLetterConfigs,
  }
  const properties = { ...query.properties, [deadLetterTopicKey]: deadLetterTopic }
  return {
    ...withQuery(plan, { ...query, properties }),
    ...(named === '' && {
      message: `${plan.message.replace(/\.$/, '')}. Its dead letters go to the topic ${defaultTopic}`,
    }),
    createDeadLetterTopic: exists ? undefined : created,
    writes: [...(plan.writes ?? []), deadLetterTopic],
  }
}
