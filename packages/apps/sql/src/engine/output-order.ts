/** How a query keeps its topic in the order of event time, for the queries that read it. */
import type { Catalog, PersistentQuery } from '../catalog/catalog.ts'
import { keyColumns, type Source } from '../catalog/source.ts'
import { hashesAlike } from '../formats/capabilities.ts'
import type { QueryPlan } from '../plan/query-planner.ts'
import { allSteps, type Step } from '../plan/steps.ts'
import { hasOrderedReaders } from './input-order.ts'
import type { Environment } from './plan.ts'
import type { WithClause } from './with-clause.ts'

type Ordering = PersistentQuery['ordering']

/** @param partitions The partition count of the sink's topic. */
export async function chooseOrdering(
  plan: QueryPlan,
  sink: Source,
  partitions: number,
  clause: WithClause,
  catalog: Catalog,
  environment: Environment,
): Promise<Ordering> {
  const requested = requestedIn(clause)
  const ordering = await orderingOf(plan, sink, partitions, requested, environment)
  const steps = allSteps(plan.root)
  if (requested !== undefined || steps.some(hasState)) return ordering
  // A query without state keeps the order only where no row has to wait for another partition.
  const merges = ordering === 'repartition' || new Set(plan.sources.map((it) => it.topic)).size > 1
  return merges && !hasOrderedReaders(sink, catalog, environment.functions) ? undefined : ordering
}

export function hasState(step: Step): boolean {
  if (step.kind === 'window') return step.type === 'SESSION'
  return step.isTable || ['aggregate', 'join', 'over', 'rank'].includes(step.kind)
}

async function orderingOf(
  { root, sources }: QueryPlan,
  sink: Source,
  partitions: number,
  requested: boolean | undefined,
  environment: Environment,
): Promise<Ordering> {
  // An ordered table must write every update, where it would otherwise cache them. Final results
  // have no updates.
  const isFinal = allSteps(root).some((step) => step.kind === 'aggregate' && step.emitsFinal)
  if (!(requested ?? (isFinal || sink.kind === 'STREAM'))) return undefined
  const topics = await Promise.all(sources.map(({ topic }) => environment.describeTopic(topic)))
  const counts = topics.map((topic) => topic?.partitions ?? 1)
  const tasks = Math.max(...counts)
  if (tasks === 1) return 'inPlace'
  // The user may know that a source is going to get keys of another partitioner, and windowed keys
  // are not partitioned as their input is.
  if (requested || sink.kind === 'TABLE') return 'repartition'
  const columns = keyColumns(sink)
  if (columns.length === 0) return partitions >= tasks ? 'inPlace' : 'repartition'
  const staysInPartition =
    counts.every((count) => count === partitions) &&
    sources.every(({ partitioner }) => partitioner === undefined) &&
    !root.key.isScattered &&
    !root.key.isOpaque &&
    hashesAlike(root.key, { columns, format: sink.keyFormat })
  if (!staysInPartition) return 'repartition'
  for (const { topic, window } of sources) {
    // The partition of a windowed key is not that of its bytes.
    if (window === undefined && (await environment.hasMisplacedKeys?.(topic))) return 'repartition'
  }
  return 'inPlace'
}

/** A replacement keeps the topology of `running`, whose repartition topic may hold rows. */
export function keptOrdering(running: PersistentQuery, clause: WithClause): Ordering {
  const { id, ordering } = running
  if ((requestedIn(clause) ?? ordering !== undefined) === (ordering !== undefined)) return ordering
  const hint = 'Create another stream or table, or drop this one and create it again.'
  throw clause.error('ORDERED', `cannot change while ${id} is running`, hint)
}

function requestedIn(clause: WithClause): boolean | undefined {
  const value = clause.oneOf('ORDERED', ['TRUE', 'FALSE'])
  return value === undefined ? undefined : value === 'TRUE'
}
