import { type Clock, sleep } from '@naru/base'
import { HttpError } from '@naru/service-kit'
import { type Catalog, definingQuery } from '../../catalog/catalog.ts'
import type { Source } from '../../catalog/source.ts'
import { SqlError } from '../../errors.ts'
import type { CommandLog } from '../cluster/command-log.ts'
import type { PersistentQueries } from '../cluster/persistent-queries.ts'
import type { QueryRunner } from '../cluster/query-runner.ts'
import type { Call } from '../threads/channel.ts'
import type { QueryThread } from '../threads/query-thread.ts'
import { lookupPrefixOf } from './lookup-cache.ts'
import type { TableRead } from './table-rows.ts'

const maxLookups = 1000
const retryTimeoutMs = 30_000
const retryMs = 50

/** Finds the thread that has a table's store: that of the query which maintains the table. */
export class Tables {
  readonly #clock: Clock
  readonly #log: CommandLog
  readonly #persistent: PersistentQueries
  /**
   * The table of each known `SELECT ... WHERE key = literal`, by the text before the literal. The
   * main thread can route such a statement without parsing it. See lookup-cache.ts.
   */
  readonly #lookups = new Map<string, Source>()
  #catalog: Catalog | undefined

  constructor(clock: Clock, log: CommandLog, persistent: PersistentQueries) {
    this.#clock = clock
    this.#log = log
    this.#persistent = persistent
  }

  findLookup(sql: string): Source | undefined {
    if (this.#catalog !== this.#log.catalog) return undefined
    return this.#lookups.get(lookupPrefixOf(sql) ?? '')
  }

  addLookup(sql: string, table: Source, catalog: Catalog): void {
    if (catalog !== this.#catalog || this.#lookups.size >= maxLookups) this.#lookups.clear()
    this.#catalog = catalog
    this.#lookups.set(lookupPrefixOf(sql) as string, table)
  }

  /** Undefined if no query maintains the table, or its name now stands for another topic. */
  runnerOf({ name, topic }: Source): QueryRunner | undefined {
    const { catalog } = this.#log
    if (catalog.sources.get(name)?.topic !== topic) return undefined
    return this.#persistent.runners.get(definingQuery(catalog, name)?.id ?? '')
  }

  /**
   * Runs `attempt` with the thread of a table. While the table's query moves to another thread or
   * is replaced, it does so again, unless `hasOutput`.
   */
  async withThread<T>(
    { source, at }: Pick<TableRead, 'source'> & Partial<Pick<TableRead, 'at'>>,
    { signal, hasOutput }: { readonly signal: AbortSignal; hasOutput(): boolean },
    attempt: (thread: QueryThread, applicationId: string) => Promise<T>,
  ): Promise<T> {
    const deadline = this.#clock.monotonic() + retryTimeoutMs
    for (; ; await sleep(this.#clock, retryMs, signal)) {
      const runner = this.runnerOf(source)
      if (runner === undefined) {
        const message = `No query maintains the state of table ${source.name}`
        const hint =
          'Add EMIT CHANGES, declare it with CREATE SOURCE TABLE, or copy it with CREATE TABLE ... AS SELECT.'
        throw new SqlError('WRONG_SOURCE_KIND', message, { at, hint })
      }
      const thread = runner.thread ?? (await runner.started(signal))
      try {
        return await attempt(thread, runner.applicationId)
      } catch (error) {
        const isUnavailable = error instanceof HttpError && error.errorCode === 50300
        const isLate = signal.aborted || this.#clock.monotonic() > deadline
        if (!isUnavailable || isLate || hasOutput()) throw error
      }
    }
  }

  /** Relays the rows of a table to the thread of a pull query. */
  read(read: TableRead, { signal, emit }: Call<string>): Promise<void> {
    let hasOutput = false
    const onData = (rows: string) => {
      hasOutput = true
      return emit(rows)
    }
    return this.withThread(read, { signal, hasOutput: () => hasOutput }, (thread, applicationId) =>
      thread.run('serveTable', { applicationId, read }, { signal, onData }),
    )
  }
}
