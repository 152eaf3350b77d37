/** What `CREATE ... AS SELECT` and `INSERT INTO ... SELECT` have in common. */

import {
  type Catalog,
  defaultStateTtlMs,
  type PersistentQuery,
  withWriters,
} from '../catalog/catalog.ts'
import type { Decisions } from '../catalog/decisions.ts'
import type { Column, Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import type { Query } from '../parser/ast.ts'
import { planQuery, type QueryPlan, resultColumnsOf } from '../plan/query-planner.ts'
import { allSteps, type Step } from '../plan/steps.ts'
import { semanticsOf } from '../semantics.ts'
import { persistentTopology } from '../topology/queries.ts'
import type { Environment, TopicInfo } from './plan.ts'
import type { WithClause } from './with-clause.ts'

export interface AnalyzedQuery extends QueryPlan {
  /** Keys first. */
  readonly columns: readonly Column[]
  /** The custom types that it uses. */
  readonly types: PersistentQuery['types']
  readonly stateTtlMs: number | undefined
  readonly decisions: Decisions
}

/** @param target The stream or table that the query inserts into, if any. */
export function analyze(
  query: Query,
  clause: WithClause,
  catalog: Catalog,
  { functions, properties }: Environment,
  decisions: Decisions,
  target?: Source,
): AnalyzedQuery {
  const used = new Map<string, PersistentQuery['types'][number][1]>()
  const types = {
    keys: () => catalog.types.keys(),
    get(name: string) {
      const type = catalog.types.get(name)
      if (type !== undefined) used.set(name, type)
      return type
    },
  }
  const writtenTtlMs = clause.duration('STATE_TTL')
  const stateTtlMs = writtenTtlMs ?? defaultStateTtlMs(properties)
  const plan = planQuery(
    query,
    {
      sources: withWriters(catalog),
      views: catalog.views,
      functions,
      types,
      stateTtlMs,
      semantics: semanticsOf(properties),
      decisions,
    },
    true,
    target,
  )
  const expires = (step: Step) => 'ttlMs' in step && step.ttlMs !== undefined
  if (writtenTtlMs !== undefined && !allSteps(plan.root).some(expires)) {
    throw clause.error(
      'STATE_TTL',
      'requires a GROUP BY without a window, DISTINCT, OVER or a join without a bound, over a stream or a windowed subquery',
      'Windows and bounded joins expire by themselves, and tables lose state with their rows.',
    )
  }
  return { ...plan, columns: resultColumnsOf(plan), types: [...used], stateTtlMs, decisions }
}

/**
 * Checks what only the topology or the topics can tell. Returns the first source's topic, and the
 * `delayMs` of the sink.
 */
export async function validate(
  { root, sources, decisions }: AnalyzedQuery,
  sink: Source,
  environment: Environment,
): Promise<{ sourceTopic: TopicInfo; delayMs: number }> {
  const sourceTopic = await checkTopics(sources, environment)
  const runtime = { ...environment, decisions, log: () => {} }
  const { topology } = persistentTopology(root, sink, {}, runtime)
  return { sourceTopic, delayMs: topology.outputDelayMs(sink.topic) }
}

/** Checks that the topics exist. Returns the first source's topic. */
export async function checkTopics(
  sources: readonly Source[],
  environment: Environment,
): Promise<TopicInfo> {
  const topics: TopicInfo[] = []
  for (const { topic, name } of sources) {
    const info = await environment.describeTopic(topic)
    if (info === undefined)
      throw new SqlError('UNKNOWN_TOPIC', `Topic ${topic} of ${name} does not exist`)
    topics.push(info)
  }
  return topics[0] as TopicInfo
}
