/** The notices of persistent queries, as a caller may see them. */
import type { Caller } from '@naru/service-kit'
import { definingQuery, type PersistentQuery } from '../catalog/catalog.ts'
import { queriesBefore } from '../catalog/lineage.ts'
import type { Source } from '../catalog/source.ts'
import type { Backend } from './backend.ts'
import type { Notice } from './query-report.ts'

/** A notice or an error can quote a record, so only such a caller may see it. */
export async function mayReadSources(caller: Caller, { sources }: PersistentQuery) {
  const topics = sources.map(({ topic }) => topic)
  const allowed = await caller.allowedTopics('READ', topics)
  return topics.every((topic) => allowed.has(topic))
}

export async function readableNotices(
  caller: Caller,
  query: PersistentQuery,
  notices: readonly Notice[],
): Promise<readonly Notice[]> {
  return notices.length === 0 || (await mayReadSources(caller, query)) ? notices : []
}

/** The notices of the queries that compute `sources`, directly or through each other. */
export async function noticesBehind(
  backend: Backend,
  caller: Caller,
  sources: readonly Source[],
): Promise<Notice[]> {
  const { catalog } = backend.log
  const topics = sources.map(({ topic }) => topic)
  // The query of a source table writes no topic.
  const defining = sources.flatMap(({ name }) => definingQuery(catalog, name) ?? [])
  const queries = new Set([...queriesBefore(catalog, topics), ...defining])
  const lists = await Promise.all(
    queries.values().map(async (query) => {
      const notices = await readableNotices(caller, query, await noticesOfQuery(backend, query))
      return notices.map((notice) => ({
        ...notice,
        subject: `${query.id} ${notice.subject}`,
        message: `Query ${query.id}: ${notice.message}`,
      }))
    }),
  )
  return lists.flat()
}

async function noticesOfQuery({ persistent }: Backend, { id }: PersistentQuery) {
  const runner = persistent.runners.get(id)
  const { notices = [] } = (await runner?.progress()) ?? {}
  if (runner === undefined || runner.state === 'RUNNING') return notices
  const message =
    runner.state === 'PAUSED'
      ? 'It is paused'
      : `It has failed: ${runner.errors.at(-1)?.errorMessage}`
  return [{ subject: 'state', message }, ...notices.filter(({ isHint }) => !isHint)]
}
