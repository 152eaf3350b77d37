/**
 * Finds the loads (load-table.ts) whose end will never come, because the source table was dropped
 * or renamed first. No record announces that, so the worker's knowledge of the sources stands in.
 */
import type { SinkTaskContext, TableRevision, TopicPartition } from '@naru/connect-api'
import { isPermanent } from '../capture/table-revision.ts'
import { LockTimeout } from './blockers.ts'
import { policyOf, type sinkKeys } from './sink-config.ts'
import type { TableCopies } from './table-copies.ts'
import type { TableIsolation } from './table-isolation.ts'

type Context = Pick<
  SinkTaskContext<typeof sinkKeys>,
  'config' | 'clock' | 'logger' | 'afterBacklog' | 'droppedTables' | 'partitionCount'
>

const intervalMs = 5000
/** Holds no commit back. A successor finds the load in the state table. */
const beyondAllRecords = 2n ** 63n - 1n

export class AbandonedLoads {
  readonly #context: Context
  readonly #copies: TableCopies
  readonly #isolation: TableIsolation
  /** The topics whose first partition this task has. One task is enough for each topic. */
  readonly #topics = new Set<string>()
  readonly #discarded = new Set<string>()
  #dueMs: number

  constructor(context: Context, copies: TableCopies, isolation: TableIsolation) {
    this.#context = context
    this.#copies = copies
    this.#isolation = isolation
    this.#dueMs = policyOf(context.config).keepsCopies ? 0 : Number.POSITIVE_INFINITY
  }

  open(partitions: readonly TopicPartition[]): void {
    for (const { topic, partition } of partitions) if (partition === 0) this.#topics.add(topic)
  }

  close(partitions: readonly TopicPartition[]): void {
    for (const { topic, partition } of partitions) if (partition === 0) this.#topics.delete(topic)
  }

  async poll(): Promise<void> {
    const { clock, droppedTables } = this.#context
    if (droppedTables === undefined || clock.monotonic() < this.#dueMs) return
    this.#dueMs = clock.monotonic() + intervalMs
    try {
      await this.#discardLoads(await droppedTables())
    } catch (error) {
      // A later poll tries again.
      if (!(error instanceof LockTimeout)) throw error
    }
  }

  async #discardLoads(tables: readonly TableRevision[]): Promise<void> {
    const { logger, afterBacklog, partitionCount } = this.#context
    const dropped = new Map(tables.map((it) => [`${it.server}:${it.table}`, it]))
    if (dropped.size === 0) return
    for (const { name, state } of await this.#copies.listLoads()) {
      const { topic, table } = state
      const version = dropped.get(table)?.version
      const id = `${name} ${table} dropped at ${version}`
      if (version === undefined || this.#discarded.has(id)) continue
      const discard = async () => {
        const drop = () => this.#copies.discardLoad(name, state, version)
        await this.#isolation.runAction(id, drop).catch((err) => {
          if (!isPermanent(err)) throw err
          logger.warn('load-table-not-dropped', { table: name, err })
        })
        this.#discarded.add(id)
      }
      // The topic may still have the rest of the load, unless it was deleted.
      const position = { topic, partition: 0, offset: beyondAllRecords }
      if (this.#topics.has(topic)) afterBacklog(position, id, discard)
      else if ((await partitionCount(topic)) === 0) await discard()
    }
  }
}
