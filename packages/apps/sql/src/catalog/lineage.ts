/**
 * Follows the topics by which persistent queries feed each other, and derives the inputs of
 * terminated queries, and two flags:
 *
 * `writesVersions`: a query normally caches a table's updates and writes only some. A join by event
 * time needs each version of a row, so the writers of a joined table must write all.
 *
 * `isUnordered`: if several tasks or queries write one partition, each at its own speed, its rows
 * are not in the order of event time, and readers must allow for that. See "Chains of applications"
 * in docs/internals/WATERMARKS.md.
 */
import type { Source } from './source.ts'

/** The part of a `PersistentQuery` that links it to others. */
interface Linked {
  readonly id: string
  readonly sources: readonly Source[]
  readonly sink?: Source | undefined
  readonly ordering?: string | undefined
  readonly mayOvertake?: true | undefined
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
 * Sets `writesVersions` on the writers of joined tables. The flag is never cleared, because it may
 * have added a repartition topic to the query, whose unprocessed rows would be lost.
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

/**
 * The topics whose rows do not prove how far event time has come, so that their readers follow only
 * the watermarks of the writers. Besides the unordered topics, those are the ones in which a row
 * `mayOvertake` others: a single such row would close every window that the others belong to.
 */
export const unprovenTopicsOf = (catalog: Streams) =>
  unorderedTopicsOf(catalog, ({ ordering, mayOvertake }) => ordering !== undefined && !mayOvertake)

/**
 * The topics whose rows may be out of the order of event time: those with several writers or a
 * writer that does not keep the order, and those that are computed from such a stream.
 */
function unorderedTopicsOf(
  { sources, queries }: Streams,
  keepsOrder = ({ ordering }: Linked) => ordering !== undefined,
): Set<string> {
  const flagged = sources.values().filter(({ isUnordered }) => isUnordered)
  const topics = new Set(flagged.map(({ topic }) => topic))
  const written = new Set<string>()
  const copies = new Map<string, string[]>()
  for (const query of queries.values()) {
    const { sources: inputs, sink } = query
    if (sink === undefined) continue
    if (!keepsOrder(query) || written.has(sink.topic)) topics.add(sink.topic)
    written.add(sink.topic)
    for (const { topic } of inputs.filter(({ kind }) => kind === 'STREAM'))
      copies.set(topic, [...(copies.get(topic) ?? []), sink.topic])
  }
  for (const topic of topics) for (const copy of copies.get(topic) ?? []) topics.add(copy)
  return topics
}

/** Sets `isUnordered`. The flag is never cleared, because the rows outlive their writers. */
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

/** Sets `formerInputs`. A query that another replaces is continued, and so does not count. */
export function withFormerInputs({ sources, queries }: Streams, previous: Streams) {
  const isReplacement = queries.keys().some((id) => !previous.queries.has(id))
  const ended = [...previous.queries.values()].filter(
    ({ id }) => !isReplacement && !queries.has(id),
  )
  const changed = [...sources].flatMap(([name, source]) => {
    const inputs = ended.flatMap((query) => (query.sink?.name === name ? query.sources : []))
    const topics = new Set(previous.sources.get(name)?.formerInputs)
    for (const { kind, topic } of inputs) if (kind === 'STREAM') topics.add(topic)
    const isKnown = topics.size === (source.formerInputs?.length ?? 0)
    return isKnown ? [] : [[name, { ...source, formerInputs: [...topics] }] as const]
  })
  return changed.length === 0 ? sources : new Map([...sources, ...changed])
}
