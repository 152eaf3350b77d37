/** `START_FROM`: where a new query starts in its streams. It always reads its tables in full. */
import { repartitionsApartFrom } from '@naru/streams/internal'
import {
  type Catalog,
  isPausedByUser,
  type PersistentQuery,
  topicsOfKind,
} from '../catalog/catalog.ts'
import type { Source } from '../catalog/source.ts'
import { hasStreamState } from '../plan/stream-state.ts'
import { offsetResetKey, startPositionOf } from '../start-position.ts'
import { parseTimestamp } from '../types/text.ts'
import { compilePersistentQuery } from './compile-query.ts'
import type { AnalyzedQuery } from './persistent-query.ts'
import type { Environment, Handover, QueryStart } from './plan.ts'
import { planIfSupported, planSuccessor } from './stored-query.ts'
import type { WithClause } from './with-clause.ts'

export const startProperty = 'START_FROM'

export function planStart(
  clause: WithClause,
  { root, sources }: AnalyzedQuery,
  sink: Source,
  catalog: Catalog,
  environment: Environment,
): { start?: QueryStart; warnings: string[] } {
  const text = clause.text(startProperty)
  if (text === undefined) return { warnings: [] }
  const topicsOf = (kind: Source['kind']) => topicsOfKind(sources, kind)
  const topics = [...topicsOf('STREAM')]
  if (topics.length === 0)
    throw clause.error(startProperty, 'requires a stream, because tables are read in full')
  const [shared] = topicsOf('STREAM').intersection(topicsOf('TABLE'))
  if (shared !== undefined)
    throw clause.error(
      startProperty,
      `cannot skip rows of ${shared}, which is also a table's topic`,
    )
  const warnings = hasStreamState(root)
    ? [
        'The query starts without state. Its aggregates, windows and joins of streams cover only the rows from START_FROM on.',
      ]
    : []
  const predecessor = catalog.queries.get(text.toUpperCase()) ?? catalog.queries.get(text)
  if (predecessor === undefined)
    return { start: { topics, timestamp: timeOf(text, clause) }, warnings }
  const { id } = predecessor
  const isPaused = isPausedByUser(predecessor)
  const unread = topics.find((topic) => !predecessor.sources.some((it) => it.topic === topic))
  if (unread !== undefined)
    throw clause.error(startProperty, `names ${id}, which has no position in ${unread}`)
  if (!isPaused && predecessor.sink?.topic === sink.topic) {
    const message = `names ${id}, which would write the same rows to ${sink.topic}`
    throw clause.error(startProperty, message, `First run PAUSE ${id}.`)
  }
  const handover: Handover = isPaused
    ? handoverFrom(predecessor, environment)
    : { queryId: id, mode: 'copy' }
  if (handover.mode === 'copy')
    warnings.push(`${id} is not paused, so both queries process the rows from its last commit on.`)
  if (handover.mode === 'fence')
    warnings.push(
      `Rows that ${id} has read but not yet written, as in open windows, are not taken over.`,
    )
  return { start: { topics, ...handover }, warnings }
}

/** The most exact handover from a query that stops. */
export function handoverFrom(predecessor: PersistentQuery, environment: Environment): Handover {
  const { id: queryId, sources } = predecessor
  const supported = planIfSupported(predecessor, environment.functions)
  const root = supported ?? planSuccessor(predecessor, environment.functions)?.root
  if (root === undefined || hasStreamState(root)) return { queryId, mode: 'fence' }
  if (supported === undefined) return { queryId, mode: 'check' }
  const { topology } = compilePersistentQuery(predecessor, { ...environment, log() {} })
  const tableRepartitions = repartitionsApartFrom(topology, [...topicsOfKind(sources, 'STREAM')])
  return { queryId, mode: 'drain', tableRepartitions }
}

function timeOf(text: string, clause: WithClause): number {
  if (/^\d{10}$/.test(text))
    throw clause.error(
      startProperty,
      `must be in milliseconds, got ${text}, which looks like seconds`,
    )
  try {
    const time = /^\d{11,15}$/.test(text) ? Number(text) : parseTimestamp(text)
    if (time >= 0) return time
  } catch {
    // Falls through to an error that names both valid forms, a query id and a time.
  }
  throw clause.invalid(startProperty, "the id of a query, or a time such as '2026-01-31T12:00:00Z'")
}

/** With ksqlDB's semantics, a query starts after the existing rows by default. */
export async function ignoredRowWarnings(
  { sources }: AnalyzedQuery,
  environment: Environment,
): Promise<string[]> {
  const { properties } = environment
  if (properties[offsetResetKey] || startPositionOf('persistent', properties) === 'earliest')
    return []
  for (const { kind, name, topic } of sources) {
    if (kind !== 'STREAM' || !(await environment.hasRecords?.(topic))) continue
    return [
      `The query ignores the rows that ${name} already has. To include them, first run SET 'auto.offset.reset' = 'earliest'.`,
    ]
  }
  return []
}
