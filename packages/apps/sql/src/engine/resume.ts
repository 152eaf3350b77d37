/** `RESUME ... WITH`, which continues a query that has stopped at a failure. */
import { type Catalog, findQuery, type PersistentQuery, type Skip } from '../catalog/catalog.ts'
import { SqlError } from '../errors.ts'
import type { StatementOf } from '../parser/ast.ts'
import {
  deadLetterTopicKey,
  failurePolicies,
  failurePolicyKey,
} from '../topology/failure-policy.ts'
import { topicOfSkip } from '../topology/skips.ts'
import { formatName } from '../types/sql-type.ts'
import type { Environment, StatementPlan } from './plan.ts'
import { withSideTopics } from './side-topics.ts'
import { WithClause } from './with-clause.ts'

export async function planResume(
  { query: name, properties: written = [] }: StatementOf<'controlQuery'>,
  catalog: Catalog,
  environment: Environment,
): Promise<StatementPlan> {
  if (name === undefined)
    throw new SqlError('INVALID_PROPERTY', 'RESUME ... WITH requires a query id, got ALL')
  const clause = new WithClause(written, ['SKIP', 'FAILURE_POLICY', 'DEAD_LETTER_TOPIC'])
  const stopped = findQuery(catalog, name)
  const policy = clause.text('FAILURE_POLICY')?.toLowerCase()
  if (policy !== undefined && !failurePolicies.some((it) => it === policy))
    throw clause.invalid('FAILURE_POLICY', `one of ${failurePolicies.join(', ')}`)
  const topic = clause.text('DEAD_LETTER_TOPIC')
  const properties = {
    ...stopped.properties,
    ...(policy && { [failurePolicyKey]: policy }),
    ...(topic && { [deadLetterTopicKey]: topic }),
  }
  if (topic && properties[failurePolicyKey] !== 'dead-letter')
    throw clause.error('DEAD_LETTER_TOPIC', "requires FAILURE_POLICY = 'dead-letter'")
  const skip = await skipOf(clause, stopped, environment)
  const skips = skip
    ? [...(stopped.skips ?? []).filter(({ id }) => id !== skip.id), skip]
    : stopped.skips
  const query = { ...stopped, properties, skips, isPaused: false, drain: undefined }
  const command = { queries: [[query.id, query]] } as const
  const plan = { message: 'Query resumed.', command, queryId: query.id }
  return policy || topic ? withSideTopics(plan, environment) : plan
}

async function skipOf(
  clause: WithClause,
  { id: queryId, sources }: PersistentQuery,
  environment: Environment,
): Promise<Skip | undefined> {
  const id = clause.text('SKIP')
  if (id === undefined) return undefined
  const topic = topicOfSkip(id)
  if (topic?.startsWith('_naru-sql.')) return { id }
  if (topic === undefined || !sources.some((source) => source.topic === topic))
    throw clause.invalid(
      'SKIP',
      `TOPIC-PARTITION@OFFSET in a source of ${queryId}, as in its error`,
    )
  return { id, topicId: (await environment.describeTopic(topic))?.id }
}

/** What can take a query past its failure. */
export interface Remedy {
  /** Undefined if skipping the record would corrupt the state, or if no record is at fault. */
  readonly skip: string | undefined
}

/** Ends the error of a persistent query. Each statement is on a line of its own. */
export function statementsAfter(queryId: string, { skip }: Remedy): string {
  const resume = (property: string) => `\nRESUME ${formatName(queryId)} WITH (${property});`
  if (skip === undefined)
    return `To let expressions that fail yield NULL, run:${resume("FAILURE_POLICY = 'skip'")}`
  return `To skip only this, or to send all that fails to a dead-letter topic, run one of:${resume(`SKIP = '${skip}'`)}${resume("FAILURE_POLICY = 'dead-letter'")}`
}
