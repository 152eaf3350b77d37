/** How queries feed each other. They are linked by topics, which several sources can share. */
import type { Source } from './source.ts'

/** The part of a `PersistentQuery` that links it to others. */
interface Linked {
  readonly id: string
  readonly sources: readonly Source[]
  readonly sink?: Source | undefined
  readonly ordering?: string | undefined
  readonly versionedTopics?: readonly string[] | undefined
  readonly writesVersions?: boolean | undefined
}

interface Queries<Q> {
  readonly queries: ReadonlyMap<string, Q>
}

interface Streams extends Queries<Linked> {
  readonly sources: ReadonlyMap<string, Source>
}

export const writersOf = <Q extends Linked>({ queries }: Queries<Q>, topic: string) =>
  [...queries.values()].filter(({ sink }) => sink?.topic === topic)

/**
 * The queries whose results reach `topics`, directly or through each other.
 * @param through Follows only the sources of this kind.
 */
export function queriesBefore<Q extends Linked>(
  { queries }: Queries<Q>,
  topics: readonly string[],
  through?: Source['kind'],
): Set<Q> {
  const writers = Map.groupBy(queries.values(), ({ sink }) => sink?.topic)
  const found = new Set<Q>()
  const reached = new Set(topics)
  for (const topic of reached) {
    for (const query of writers.get(topic) ?? []) {
      found.add(query)
      for (const { kind, topic } of query.sources)
        if (kind === (through ?? kind)) reached.add(topic)
    }
  }
  return found
}

/** The queries that compute the tables of `topics`, directly or through each other. */
export function tableWritersOf<Q extends Linked>(
  catalog: Queries<Q>,
  topics: readonly string[] = [],
) {
  const all = topics.length > 0 ? queriesBefore(catalog, topics, 'TABLE') : []
  return new Set([...all].filter(({ sink }) => sink?.kind === 'TABLE'))
}

/**
 * Stops the writers of joined tables from skipping updates. That is never undone, because they may
 * have gained a repartition topic with a backlog.
 */
export function withVersionWriters<Q extends Linked>(
  queries: ReadonlyMap<string, Q>,
  previous: ReadonlyMap<string, Q>,
): ReadonlyMap<string, Q> {
  const joined = [...queries.values()].flatMap(({ versionedTopics = [] }) => versionedTopics)
  const needed = tableWritersOf({ queries }, joined)
  const changed = [...queries.values()].filter(
    (query) =>
      !query.writesVersions && (needed.has(query) || previous.get(query.id)?.writesVersions),
  )
  if (changed.length === 0) return queries
  return new Map([
    ...queries,
    ...changed.map((it) => [it.id, { ...it, writesVersions: true }] as const),
  ])
}

/** The topics that the backlog of a query upstream can put out of the order of event time. */
export function unorderedTopicsOf({ sources, queries }: Streams): Set<string> {
  const flagged = sources.values().filter(({ isUnordered }) => isUnordered)
  const topics = new Set(flagged.map(({ topic }) => topic))
  const written = new Set<string>()
  const copies = new Map<string, string[]>()
  for (const { sources: inputs, sink, ordering } of queries.values()) {
    if (sink === undefined) continue
    if (ordering === undefined || written.has(sink.topic)) topics.add(sink.topic)
    written.add(sink.topic)
    for (const { topic } of inputs.filter(({ kind }) => kind === 'STREAM'))
      copies.set(topic, [...(copies.get(topic) ?? []), sink.topic])
  }
  for (const topic of topics) for (const copy of copies.get(topic) ?? []) topics.add(copy)
  return topics
}

/** Marks the streams of unordered topics. That is never undone, because their rows stay. */
export function withDisorder(next: Streams, previous: Streams['sources']): Streams['sources'] {
  const topics = unorderedTopicsOf(next)
  const changed = [...next.sources].filter(
    ([name, { kind, topic, isUnordered }]) =>
      kind === 'STREAM' && !isUnordered && (topics.has(topic) || previous.get(name)?.isUnordered),
  )
  if (changed.length === 0) return next.sources
  return new Map([
    ...next.sources,
    ...changed.map(([name, source]) => [name, { ...source, isUnordered: true }] as const),
  ])
}

/** The queries that the query `id` waits for in `topic`. In a cycle, it would wait for itself. */
export function upstreamOf<Q extends Linked>(catalog: Queries<Q>, id: string, topic: string): Q[] {
  const found = [...queriesBefore(catalog, [topic])]
  return found.some((query) => query.id === id) ? [] : found
}
