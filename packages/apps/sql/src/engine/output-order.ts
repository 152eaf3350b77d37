/**
 * Chooses how a query keeps its output in the order of event time. Tasks run at different speeds,
 * so a partition that several tasks write is out of order. The choices are:
 *
 * - `inPlace`: each partition has only one writing task anyway.
 * - `repartition`: rows pass through a repartition topic, where one task merges them by time.
 * - undefined: the output is unordered, and its readers must allow for that.
 */
import type { Catalog, PersistentQuery } from '../catalog/catalog.ts'
import { keyColumns, type Source } from '../catalog/source.ts'
import { hashesAlike } from '../formats/capabilities.ts'
import type { QueryPlan } from '../plan/query-planner.ts'
import { allSteps, localSources, readsInput, type Step } from '../plan/steps.ts'
import { hasOrderedReaders } from './input-order.ts'
import type { Environment } from './plan.ts'
import type { WithClause } from './with-clause.ts'

type Order = Pick<PersistentQuery, 'ordering' | 'mayOvertake'>

/** @param partitions The partition count of the sink's topic. */
export async function chooseOrder(
  plan: QueryPlan,
  sink: Source,
  partitions: number,
  clause: WithClause,
  catalog: Catalog,
  environment: Environment,
): Promise<Order> {
  const { root, sources } = plan
  const requested = requestedIn(clause)
  const ordering = await orderingOf(plan, sink, partitions, requested, environment)
  // A merge makes rows wait for other partitions. A stateless query gives up the order to avoid
  // that latency, unless a running reader depends on the order.
  const merges = ordering === 'repartition' || new Set(sources.map((it) => it.topic)).size > 1
  const avoidsMerge = merges && requested === undefined && !allSteps(root).some(hasState)
  if (avoidsMerge && !hasOrderedReaders(sink, catalog, environment.functions)) return {}
  const keepsInputKeys = ordering === 'inPlace' && readsInput(root) && keyColumns(sink).length > 0
  if (!keepsInputKeys || partitions === 1) return { ordering }
  // A key of another partitioner leaves the partitions of its task, and the query then starts to
  // merge. Until it meets one, another task can write rows that are hours ahead.
  for (const { topic, window } of localSources(root).map(({ source }) => source)) {
    // A windowed key is not partitioned by all of its bytes, so it would always look misplaced.
    const isMisplaced = window === undefined && (await environment.hasMisplacedKeys?.(topic))
    if (isMisplaced) return { ordering: 'repartition' }
  }
  return { ordering, mayOvertake: true }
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
): Promise<Order['ordering']> {
  // Tables are unordered by default, because an ordered one must write every update instead of
  // caching them. EMIT FINAL has no updates, so it does not pay that price.
  const isFinal = allSteps(root).some((step) => step.kind === 'aggregate' && step.emitsFinal)
  if (!(requested ?? (isFinal || sink.kind === 'STREAM'))) return undefined
  const topics = await Promise.all(sources.map(({ topic }) => environment.describeTopic(topic)))
  const counts = topics.map((topic) => topic?.partitions ?? 1)
  const tasks = Math.max(...counts)
  if (tasks === 1) return 'inPlace'
  // An explicit ORDERED always repartitions: the user may know that a source is going to get keys
  // of another partitioner. So does a table, whose windowed keys are not partitioned as its input
  // is.
  if (requested || sink.kind === 'TABLE') return 'repartition'
  const columns = keyColumns(sink)
  if (columns.length === 0) return partitions >= tasks ? 'inPlace' : 'repartition'
  const staysInPartition =
    (readsInput(root) ? counts : [tasks]).every((count) => count === partitions) &&
    !root.key.isScattered &&
    !root.key.isOpaque &&
    hashesAlike(root.key, { columns, format: sink.keyFormat })
  return staysInPartition ? 'inPlace' : 'repartition'
}

/** A replacement keeps the topology of `running`, whose repartition topic may hold rows. */
export function keptOrder(running: PersistentQuery, clause: WithClause): Order {
  const { id, ordering } = running
  if ((requestedIn(clause) ?? ordering !== undefined) === (ordering !== undefined))
    return { ordering }
  const hint = 'Create another stream or table, or drop this one and create it again.'
  throw clause.error('ORDERED', `cannot change while ${id} is running`, hint)
}

function requestedIn(clause: WithClause): boolean | undefined {
  const value = clause.oneOf('ORDERED', ['TRUE', 'FALSE'])
  return value === undefined ? undefined : value === 'TRUE'
}
