import type { Caller } from '@naru/service-kit'
import type { Properties } from '../../catalog/catalog.ts'
import { semanticsOf } from '../../semantics.ts'
import type { Backend } from '../backend.ts'
import { parseProperty } from '../config.ts'
import type { ResultFormatName } from './result.ts'

/**
 * Runs a lookup whose plan is cached, without parsing, streaming or cancellation, which cost more
 * than the lookup. Returns undefined for other statements and after a failure, which `runQuery`
 * then retries or reports.
 */
export async function tryLookup(
  { defaults, log, tables, transient }: Backend,
  caller: Caller,
  { sql, properties }: { readonly sql: string; readonly properties?: Properties },
  format: ResultFormatName,
): Promise<string | undefined> {
  const table = tables.findLookup(sql)
  const { thread, applicationId } = (table && tables.runnerOf(table)) ?? {}
  if (table === undefined || thread === undefined || applicationId === undefined) return undefined
  const { catalog } = log
  const job = { id: transient.newPullId(), sql, format, applicationId }
  try {
    for (const [name, value] of Object.entries(properties ?? {})) parseProperty(name, value)
    if (semanticsOf({ ...defaults, ...properties }) !== semanticsOf(defaults)) return undefined
    await caller.requireTopics('READ', [table.topic])
    return await transient.pull(caller, () => thread.run('lookUp', job, { catalog }))
  } catch {
    return undefined
  }
}
