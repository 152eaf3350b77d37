/**
 * Checks between the queries that write a topic and those that read it. A reader may rely on rows
 * that are in the order of event time, on a bound for how long writers delay rows, or on getting
 * every version of a table's rows. See "Chains of applications" in docs/internals/WATERMARKS.md.
 */
import type { Catalog, PersistentQuery } from '../catalog/catalog.ts'
import { queriesBefore, tableWritersOf, writersOf } from '../catalog/lineage.ts'
import type { Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import type { FunctionRegistry } from '../functions/definition.ts'
import { orderedStepsOf, versionedStepsOf } from '../plan/row-order.ts'
import { allSteps, type Step } from '../plan/steps.ts'
import { replan } from './compile-query.ts'

/** The topics of the tables that `root` joins by event time, if any. */
export function versionedTopicsOf(root: Step): string[] | undefined {
  const topics = versionedStepsOf(root).flatMap((step) =>
    step.kind === 'source' && step.isTable ? step.source.topic : [],
  )
  return topics.length > 0 ? [...new Set(topics)] : undefined
}

/**
 * Warns a push query that joins a table by event time. Unlike a persistent query, it does not make
 * the table's writers emit every update.
 */
export function skippedVersionWarnings(root: Step, catalog: Catalog): string[] {
  return [...tableWritersOf(catalog, versionedTopicsOf(root))]
    .filter(({ ordering }) => ordering === undefined)
    .map(
      ({ id, sink }) =>
        `${id} may have skipped versions of ${sink?.name}, so a row can join an earlier one. Join it FOR SYSTEM_TIME AS OF PROCTIME(), or create it WITH (ORDERED = TRUE)`,
    )
}

/**
 * Rejects a new writer of `sink` that delays rows more than running readers expect. A reader keeps
 * its windows open only for the delay known at its creation, and would drop the rows as late.
 */
export function checkDelay(
  sink: Source,
  delayMs: number,
  catalog: Catalog,
  functions: FunctionRegistry,
): void {
  const sharing = [...catalog.sources.values()].filter(({ topic }) => topic === sink.topic)
  if (delayMs <= Math.max(0, ...sharing.map((source) => source.delayMs ?? 0))) return
  const readers = timedReadersOf(sink, catalog, functions)
  if (readers.length === 0) return
  const message = `The query can delay rows by ${delayMs} ms of event time, so ${readers.join(', ')} would drop them as late`
  const hint = `Create the queries that read ${sink.name} after those that write it.`
  throw new SqlError('IN_USE', message, { hint })
}

/** Warns a further writer of `sink`, whose old rows may belong to windows that have closed. */
export function lateHistoryWarnings(sink: Source, catalog: Catalog, functions: FunctionRegistry) {
  const readers =
    writersOf(catalog, sink.topic).length > 0 ? timedReadersOf(sink, catalog, functions) : []
  if (readers.length === 0) return []
  return [
    `Rows that are older than those that ${sink.name} already has can be late for ${readers.join(', ')}. To include them, create the readers of ${sink.name} after all of its writers`,
  ]
}

const timedReadersOf = (sink: Source, catalog: Catalog, functions: FunctionRegistry) =>
  readersOf(sink, catalog, (query) => planOf(query, functions).flatMap(timedTopicsOf))

/** Whether a running query needs the rows of `sink` in order, and was not planned to sort them. */
export function hasOrderedReaders(sink: Source, catalog: Catalog, functions: FunctionRegistry) {
  const topicsOf = (query: PersistentQuery) =>
    planOf(query, functions)
      .flatMap((root) => orderedStepsOf(root, writesVersions(query)))
      .flatMap(allSteps)
      .flatMap((it) => (it.kind === 'source' && !it.source.isUnordered ? it.source.topic : []))
  return readersOf(sink, catalog, topicsOf).length > 0
}

const writesVersions = (query: PersistentQuery) =>
  query.sink?.kind === 'TABLE' && (query.ordering !== undefined || query.writesVersions === true)

/**
 * The ids of the queries whose `topicsOf` get rows of `sink`, directly or through other queries.
 */
function readersOf(sink: Source, catalog: Catalog, topicsOf: (query: PersistentQuery) => string[]) {
  const reads = ({ sources }: PersistentQuery) => sources.some(({ topic }) => topic === sink.topic)
  const queries = [...catalog.queries.values()]
  if (!queries.some(reads)) return []
  const isAffected = (query: PersistentQuery) => {
    const topics = topicsOf(query)
    return topics.includes(sink.topic) || [...queriesBefore(catalog, topics)].some(reads)
  }
  return queries.filter(isAffected).map(({ id }) => id)
}

/** Nothing if this server cannot plan the query, as when it lacks a user-defined function. */
function planOf(query: PersistentQuery, functions: FunctionRegistry): Step[] {
  try {
    return [replan(query, functions)]
  } catch (error) {
    if (error instanceof SqlError) return []
    throw error
  }
}

function usesEventTime(step: Step): boolean {
  if (step.kind === 'rank' && step.resultTimeMs !== undefined) return true
  if (step.kind === 'over' || step.kind === 'rank') return step.graceMs !== undefined
  if (step.kind === 'aggregate') return step.window !== undefined
  if (step.kind === 'window') return step.type === 'SESSION'
  return step.kind === 'join' && !step.isTable && step.lookup?.asOf !== 'processingTime'
}

/** The topics that reach a window, or a join of a stream. */
const timedTopicsOf = (root: Step) =>
  allSteps(root)
    .filter(usesEventTime)
    .flatMap(allSteps)
    .flatMap((step) => (step.kind === 'source' ? step.source.topic : []))
