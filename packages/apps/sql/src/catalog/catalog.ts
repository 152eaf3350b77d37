/**
 * The catalog has the definitions of all sources, views, types and persistent queries. A statement
 * changes it by a command. Every server applies the same commands in the same order
 * (server/cluster/command-log.ts), and so has the same catalog.
 */
import { didYouMean, SqlError } from '../errors.ts'
import type { Name } from '../parser/ast.ts'
import { formatName, type SqlType } from '../types/sql-type.ts'
import type { Decisions } from './decisions.ts'
import { withDisorder, withFormerInputs, withVersionWriters } from './lineage.ts'
import { isComputed, type Source } from './source.ts'
import type { View, Views } from './views.ts'

/** Configuration such as `ksql.persistence.default.format.value`. */
export type Properties = Readonly<Record<string, unknown>>

export const stateTtlKey = 'naru.query.state.ttl.ms'

export const defaultStateTtlMs = (properties: Properties) =>
  Number(properties[stateTtlKey] ?? 0) || undefined

/** Has all that is needed to build the query's topology, whatever happens to the catalog later. */
export interface PersistentQuery {
  readonly id: string
  /** `CREATE ... AS SELECT`, `INSERT INTO ... SELECT` or `CREATE SOURCE TABLE`. */
  readonly statement: string
  readonly properties: Properties
  readonly sources: readonly Source[]
  /** The views that it reads, as they were when it was created or last replaced. */
  readonly views?: readonly View[] | undefined
  readonly types: readonly (readonly [string, SqlType])[]
  /** `STATE_TTL`, in milliseconds of event time. */
  readonly stateTtlMs?: number | undefined
  /** The `currentStateVersion` of the server that created or last replaced the query. */
  readonly stateVersion: number
  /** Read them with `decisionsOf`. A replacement that takes over the state keeps them. */
  readonly decisions?: Partial<Decisions> | undefined
  /**
   * In epoch milliseconds. A replacement that takes over the state keeps it. Without it, a lookup
   * never uses a later version (plan/table-lookup.ts).
   */
  readonly createdAt?: number | undefined
  /** `START_FROM`. A replacement that repeats it continues from the query's offsets. */
  readonly startFrom?: string | undefined
  /** The query of a source table has no sink. It only makes the table queryable. */
  readonly sink?: Source | undefined
  /** How it keeps its sink in the order of event time, if it does. See engine/output-order.ts. */
  readonly ordering?: 'repartition' | 'inPlace' | undefined
  /**
   * Set if some rows of an ordered sink can overtake others by any distance. That happens when the
   * query meets the first key of another partitioner, and when it drains. See lineage.ts.
   */
  readonly mayOvertake?: true | undefined
  /** The topics of the tables that it joins by event time. */
  readonly versionedTopics?: readonly string[] | undefined
  /** Whether it must write every update, because a query has joined its table. See lineage.ts. */
  readonly writesVersions?: boolean | undefined
  /** For `INSERT INTO`, the `TIMESTAMP` column of the target if it gets each row's event time. */
  readonly timeColumn?: string | undefined
  /** Ends the name of the topic that it has for late rows. See server/cluster/late-topics.ts. */
  readonly lateTopicName?: string | undefined
  /** The failures that the user has let it pass. */
  readonly skips?: readonly Skip[] | undefined
  /** Whether the query defines its sink or source table, as opposed to inserting into it. */
  readonly isDefining: boolean
  readonly isPaused: boolean
  /** Set while the paused query writes the rows that it has read. See server/cluster/drains.ts. */
  readonly drain?: { readonly until: number; readonly wasPaused: boolean } | undefined
}

/** See topology/skips.ts. */
export interface Skip {
  readonly id: string
  /** The skip is void once its topic has been created again, since offsets then repeat. */
  readonly topicId?: string | undefined
}

/** A query that is paused only for a drain continues by itself afterward. */
export const isPausedByUser = ({ isPaused, drain }: PersistentQuery) => drain?.wasPaused ?? isPaused

export const topicsOfKind = (sources: readonly Source[], kind: Source['kind']) =>
  new Set(sources.flatMap((source) => (source.kind === kind ? source.topic : [])))

/** The streams, tables, views, types and queries that exist. Immutable. */
export interface Catalog {
  readonly sources: ReadonlyMap<string, Source>
  /** No view has the name of a source. */
  readonly views: Views
  readonly types: ReadonlyMap<string, SqlType>
  readonly queries: ReadonlyMap<string, PersistentQuery>
  /** The number of commands applied. */
  readonly version: number
  /** How many queries have ever been created. It makes their ids unique. */
  readonly queryCount: number
}

/** A change of the catalog, as plain JSON. Each map has the new entries; null removes one. */
export interface Command {
  readonly sources?: readonly (readonly [string, Source | null])[]
  readonly views?: readonly (readonly [string, View | null])[]
  readonly types?: readonly (readonly [string, SqlType | null])[]
  readonly queries?: readonly (readonly [string, PersistentQuery | null])[]
}

export const emptyCatalog: Catalog = {
  sources: new Map(),
  views: new Map(),
  types: new Map(),
  queries: new Map(),
  version: 0,
  queryCount: 0,
}

/** A command is valid for the version of the catalog that it was planned against. */
export function applyCommand(catalog: Catalog, command: Command): Catalog {
  const created = command.queries?.filter(([id]) => !catalog.queries.has(id)) ?? []
  const queries = withVersionWriters(updated(catalog.queries, command.queries), catalog.queries)
  const declared = updated(catalog.sources, command.sources)
  const sources = withFormerInputs({ sources: declared, queries }, catalog)
  return {
    sources: withDisorder({ sources, queries }, catalog.sources),
    views: updated(catalog.views, command.views),
    types: updated(catalog.types, command.types),
    queries,
    version: catalog.version + 1,
    queryCount: catalog.queryCount + created.length,
  }
}

function updated<T>(
  entries: ReadonlyMap<string, T>,
  changes: readonly (readonly [string, T | null])[] | undefined,
): ReadonlyMap<string, T> {
  if (changes === undefined) return entries
  const result = new Map(entries)
  for (const [name, entry] of changes) {
    if (entry === null) result.delete(name)
    else result.set(name, entry)
  }
  return result
}

export function findSource(
  { sources, views }: Pick<Catalog, 'sources' | 'views'>,
  { name, at }: Name,
): Source {
  const source = sources.get(name)
  if (source !== undefined) return source
  if (views.has(name)) {
    const message = `${formatName(name)} is a view, not a stream or table`
    throw new SqlError('WRONG_SOURCE_KIND', message, { at })
  }
  const hint =
    didYouMean(name, [...sources.keys(), ...views.keys()].map(formatName)) ??
    'SHOW STREAMS and SHOW TABLES list them.'
  const message = `Stream or table ${formatName(name)} does not exist`
  throw new SqlError('UNKNOWN_SOURCE', message, { at, hint })
}

export function findQuery({ queries }: Catalog, { name, at }: Name): PersistentQuery {
  const query = queries.get(name) ?? queries.get(name.toUpperCase())
  if (query !== undefined) return query
  const hint = didYouMean(name, queries.keys()) ?? 'SHOW QUERIES lists them.'
  throw new SqlError('UNKNOWN_QUERY', `Query ${name} does not exist`, { at, hint })
}

/** The query that defines a stream or table, if it is still running. */
export function definingQuery({ queries }: Catalog, name: string): PersistentQuery | undefined {
  return queries
    .values()
    .find(({ isDefining, sink, sources }) => isDefining && (sink ?? sources[0])?.name === name)
}

/**
 * Several sources can be declared over one topic, and a query that writes one of them affects the
 * readers of all. Returns the sources with those properties, such as the delay, shared by topic.
 */
export function withWriters({ sources }: Catalog): Catalog['sources'] {
  const byTopic = Map.groupBy(sources.values(), ({ topic }) => topic)
  const traits = new Map(byTopic.entries().map(([topic, all]) => [topic, traitsOf(all)]))
  return new Map(
    sources.entries().map(([name, source]) => [name, { ...source, ...traits.get(source.topic) }]),
  )
}

function traitsOf(sharing: readonly Source[]): Partial<Source> {
  const delayMs = sharing.reduce((longest, it) => Math.max(longest, it.delayMs ?? 0), 0)
  const tables = sharing.filter(({ kind }) => kind === 'TABLE')
  const hasComputedTopic = tables.some((it) => it.isSink || isComputed(it))
  return {
    ...(delayMs > 0 && { delayMs }),
    ...(hasComputedTopic && { hasComputedTopic }),
    ...(tables.some((it) => it.estimatesDeletions) && { estimatesDeletions: true }),
  }
}
