/**
 * What a statement requires of its caller. Persistent queries run with the server's credentials,
 * so every statement passes through here before it has an effect or returns a row.
 */
import type { Caller } from '@naru/service-kit'
import type { Catalog } from '../catalog/catalog.ts'
import type { StatementPlan } from '../engine/plan.ts'
import { SqlError } from '../errors.ts'
import type { StatementBody } from '../parser/ast.ts'
import { sourceRelationsOf } from '../parser/queries.ts'

type TopicOperation = 'READ' | 'WRITE' | 'CREATE' | 'DELETE' | 'DESCRIBE'

export type TopicPermissions = Partial<Record<TopicOperation, readonly string[]>>

/** Topics in which one foreign record can make the state of a broker or a service unreadable. */
export const internalTopics =
  /^(_naru-sql\..*|_schemas|__consumer_offsets|__transaction_state|__share_group_state|connect-(configs|offsets|status))$/

export async function authorize(caller: Caller, permissions: TopicPermissions): Promise<void> {
  const { WRITE = [], CREATE = [], DELETE = [] } = permissions
  const internal = [...WRITE, ...CREATE, ...DELETE].find((topic) => internalTopics.test(topic))
  if (internal !== undefined)
    throw new SqlError('READ_ONLY', `Topic ${internal} is internal, and can only be read`)
  for (const [operation, topics] of Object.entries(permissions)) {
    if (topics.length > 0) await caller.requireTopics(operation as TopicOperation, topics)
  }
}

/** Precedes the analysis, whose errors show the columns of the sources that a statement names. */
export function authorizeSources(
  caller: Caller,
  statement: StatementBody,
  catalog: Catalog,
  operation: 'DESCRIBE' | 'READ' = 'DESCRIBE',
): Promise<void> {
  const topics = sourceNamesOf(statement).flatMap((name) => topicsBehind(name, catalog))
  return authorize(caller, { [operation]: topics })
}

/** The topic of a stream or table, or all topics that a view reads. A view grants no access. */
export const topicsBehind = (name: string, { sources, views }: Catalog) =>
  (views.get(name)?.sources ?? [name]).flatMap((source) => sources.get(source)?.topic ?? [])

function sourceNamesOf(statement: StatementBody): string[] {
  if (statement.kind === 'explain') return sourceNamesOf(statement.statement)
  const query = 'query' in statement ? statement.query : undefined
  return [
    ...('source' in statement ? [statement.source] : []),
    ...('view' in statement ? [statement.view] : []),
    ...('target' in statement ? [statement.target] : []),
    ...(query && 'from' in query ? sourceRelationsOf(query) : []),
  ].map(({ name }) => name)
}

/**
 * Changing or removing a source, view or query takes the permissions to create it. Registering a
 * schema takes WRITE on its topic.
 */
export function permissionsOf(plan: StatementPlan, catalog: Catalog): TopicPermissions {
  const { command, reads = [], writes = [], createTopic, deleteTopic } = plan
  const sources = command?.sources?.flatMap(([name]) => catalog.sources.get(name) ?? []) ?? []
  const queries = command?.queries?.flatMap(([id]) => catalog.queries.get(id) ?? []) ?? []
  const inputs = [...sources, ...queries.flatMap((query) => query.sources)]
  const viewTopics = command?.views?.flatMap(([name]) => topicsBehind(name, catalog)) ?? []
  const described = plan.registerSchemas?.length ? (command?.sources ?? []) : []
  const lateTopics = (command?.queries ?? []).flatMap(
    ([, query]) => (query?.properties['naru.query.late.rows.topic'] as string | undefined) || [],
  )
  return {
    READ: [...reads, ...viewTopics, ...inputs.map(({ topic }) => topic)],
    WRITE: [
      ...writes,
      ...described.flatMap(([, source]) => source?.topic ?? []),
      ...queries.flatMap(({ sink }) => sink?.topic ?? []),
      ...lateTopics,
    ],
    CREATE: [createTopic, plan.createDeadLetterTopic].flatMap((topic) => topic?.name ?? []),
    DELETE: deleteTopic === undefined ? [] : [deleteTopic],
  }
}
