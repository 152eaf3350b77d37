/** Tells Streams which queries write the topics that a query depends on. */
import type { UpstreamApplication } from '@naru/streams'
import type { Catalog, PersistentQuery } from './catalog.ts'
import { queriesBefore, tableWritersOf, unprovenTopicsOf, writersOf } from './lineage.ts'
import type { Source } from './source.ts'

/**
 * The writers of each topic whose rows reach a query. The query adopts their watermarks. While one
 * of them has a backlog, its topic must not count as idle, or the pending rows would become late.
 */
export type Upstream = readonly {
  readonly topic: string
  readonly applications: readonly UpstreamApplication[]
}[]

/** Whether the event time of a source's rows is the timestamp that a writer gives its records. */
function sharesTime({ name, timestamp }: Source, writer: PersistentQuery): boolean {
  if (timestamp === undefined || (writer.isDefining && writer.sink?.name === name)) return true
  return timestamp.column === (writer.timeColumn ?? writer.sink?.timestamp?.column)
}

/** A source that the query feeds itself is left out, because the query would wait for itself. */
export function upstreamOf(
  catalog: Catalog,
  query: Pick<PersistentQuery, 'id' | 'sources' | 'versionedTopics'>,
  applicationIdOf: (queryId: string) => string,
): Upstream {
  const versionWriters = tableWritersOf(catalog, query.versionedTopics)
  const unproven = unprovenTopicsOf(catalog)
  const topics = query.sources.flatMap(({ topic }) => {
    const before = [...queriesBefore(catalog, [topic])]
    return before.some(({ id }) => id === query.id)
      ? []
      : before.flatMap((it) => it.sink?.topic ?? [])
  })
  return [...new Set(topics)].map((topic) => ({
    topic,
    applications: writersOf(catalog, topic).map((writer) => ({
      applicationId: applicationIdOf(writer.id),
      inputTopics: writer.sources.map((source) => source.topic),
      streamTopics: writer.sources.flatMap((it) => (it.kind === 'STREAM' ? it.topic : [])),
      isUnordered: unproven.has(topic),
      sharesTime: query.sources.every((it) => it.topic !== topic || sharesTime(it, writer)),
      writesVersions: versionWriters.has(writer),
    })),
  }))
}
