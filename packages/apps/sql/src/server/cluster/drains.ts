/**
 * A query that hands over to another must first *drain*: it reads no more rows of its streams, and
 * writes those that it has read, which may still be in its repartition topics. Its committed
 * offsets then divide the input exactly between the two queries.
 *
 * A task that drains cannot wait for the earlier rows of other partitions, which are left to the
 * successor. Its rows overtake those, so the query's readers must no longer trust their order.
 *
 * A drain is a command, so that all servers follow it, also after a restart. It has a deadline. If
 * the server that asked for the drain dies before it has logged the successor, any server ends the
 * drain after that deadline, and the query continues. Both outcomes are commands that are valid
 * only for the catalog that they were planned against, so at most one of them takes effect.
 */
import { sleep } from '@naru/base'
import type { PersistentQuery } from '../../catalog/catalog.ts'
import type { SqlContext } from '../config.ts'
import type { CommandLog, LogEntry } from './command-log.ts'

export const drainTimeoutMs = 30_000
/** Lets the server that asked for a drain finish an attempt that it began before the deadline. */
const expiryDelayMs = 5000

/** Leaves the owner of the query as it is. */
function entryOf(query: PersistentQuery, message: string): LogEntry {
  const command = { queries: [[query.id, query] as const] }
  return { id: `query/${query.id}/drain`, message, command, applications: [] }
}

/**
 * Does nothing if the query is draining already, or has ended.
 * @param until The deadline, in epoch milliseconds. It also identifies the drain.
 */
export async function beginDrain(
  log: CommandLog,
  queryId: string,
  until: number,
  admit: (entry: LogEntry) => Promise<void>,
): Promise<void> {
  await log.update(async (catalog) => {
    const query = catalog.queries.get(queryId)
    if (query === undefined || query.drain !== undefined) return true
    const drain = { until, wasPaused: query.isPaused }
    const entry = entryOf({ ...query, isPaused: true, mayOvertake: true, drain }, 'Query draining.')
    await admit(entry)
    return (await log.append(catalog, entry)) || undefined
  })
}

/** Returns the query to its former state, if it still has this drain. */
export async function endDrain(log: CommandLog, queryId: string, until: number): Promise<void> {
  await log.update(async (catalog) => {
    const query = catalog.queries.get(queryId)
    if (query?.drain?.until !== until) return true
    const restored = { ...query, isPaused: query.drain.wasPaused, drain: undefined }
    return (await log.append(catalog, entryOf(restored, 'Drain ended.'))) || undefined
  })
}

/** Ends the drains whose statements have been abandoned. */
export class DrainExpiry implements Disposable {
  readonly #context: SqlContext
  readonly #log: CommandLog
  /** The drains that have a timer, as the query id and the deadline. */
  readonly #watched = new Set<string>()
  readonly #stopping = new AbortController()

  constructor(context: SqlContext, log: CommandLog) {
    this.#context = context
    this.#log = log
  }

  /** Call after each change of the catalog. */
  update(): void {
    for (const { id, drain } of this.#log.catalog.queries.values()) {
      const key = `${id} ${drain?.until}`
      if (drain === undefined || this.#watched.has(key)) continue
      this.#watched.add(key)
      void this.#expire(id, drain.until).finally(() => this.#watched.delete(key))
    }
  }

  [Symbol.dispose](): void {
    this.#stopping.abort()
  }

  async #expire(queryId: string, until: number): Promise<void> {
    const { clock, logger } = this.#context
    const { signal } = this.#stopping
    // The deadline is by the clock of another server, which may be far ahead.
    const remainingMs = Math.min(Math.max(0, until - clock.now()), drainTimeoutMs)
    await sleep(clock, remainingMs + expiryDelayMs, signal)
    while (!signal.aborted && this.#log.catalog.queries.get(queryId)?.drain?.until === until) {
      try {
        await endDrain(this.#log, queryId, until)
        logger.warn('query-drain-expired', { queryId })
      } catch (err) {
        logger.warn('query-drain-end-failed', { queryId, err })
        await sleep(clock, expiryDelayMs, signal)
      }
    }
  }
}
