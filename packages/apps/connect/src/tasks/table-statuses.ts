import { isDeepStrictEqual } from 'node:util'
import type { Logger } from '@naru/base'
import type { TableProblem, TableStatus } from '@naru/connect-api'

/** In the order in which a status lists the tables. */
export const tableStates = ['SET_ASIDE', 'WAITING', 'LOADING', 'FOLLOWING'] as const

export interface ListedTable extends Partial<TableProblem> {
  readonly table: string
  readonly state: string
  readonly lag?: number | undefined
}

/** The fields that a task adds to its status. Those of the tables are absent if it has none. */
export interface TableSummary {
  /** May omit tables, beginning with those that need no attention. */
  readonly tables?: readonly ListedTable[]
  /** The number of all tables, by state. */
  readonly table_counts?: Readonly<Record<string, number>>
  /** A risk that does not affect the connector's health. */
  readonly warning?: string
}

const maxTextLength = 1024
/** A status is one record, which every worker keeps in memory. */
const maxListLength = 64 << 10

/** The states that one run of a task has reported. */
export class TableStatuses {
  readonly #logger: Logger
  readonly #redact: (text: string) => string
  readonly #statuses = new Map<string, TableStatus>()
  #warning: string | undefined
  #summary: TableSummary | undefined = {}

  constructor(logger: Logger, redact: (text: string) => string) {
    this.#logger = logger
    this.#redact = redact
  }

  get summary(): TableSummary {
    this.#summary ??= { ...this.#summarize(), ...(this.#warning && { warning: this.#warning }) }
    return this.#summary
  }

  /** Implements `TaskContext.reportTable`. */
  readonly report = (table: string, reported: TableStatus | undefined): void => {
    const previous = this.#statuses.get(table)
    const status = reported && this.#bounded(reported)
    if (isDeepStrictEqual(previous, status)) return
    this.#summary = undefined
    if (status === undefined) this.#statuses.delete(table)
    else this.#statuses.set(table, status)
    if (isDeepStrictEqual({ ...previous, lag: 0 }, { ...status, lag: 0 })) return
    if (status?.state === 'SET_ASIDE') {
      const { reason, remedy, column } = status
      this.#logger.error('table-set-aside', { table, reason, remedy, column })
    } else if (previous?.state === 'SET_ASIDE') {
      this.#logger.info('table-no-longer-set-aside', { table })
    }
    if (status?.state === 'WAITING') {
      this.#logger.warn('table-waiting', { table, reason: status.reason })
    } else if (previous?.state === 'WAITING') {
      this.#logger.info('table-no-longer-waiting', { table })
    }
  }

  /** Implements `TaskContext.reportWarning`. */
  readonly warn = (text: string | undefined): void => {
    const warning = text && this.#redact(text).slice(0, maxTextLength)
    if (warning !== this.#warning) this.#summary = undefined
    this.#warning = warning
  }

  #bounded(status: TableStatus): TableStatus {
    const lag = status.lag !== undefined && { lag: status.lag }
    if (!('reason' in status)) return { state: status.state, ...lag }
    const { state, reason, remedy, key, column } = status
    const bound = (text: string) => this.#redact(text).slice(0, maxTextLength)
    return {
      state,
      ...lag,
      reason: bound(reason),
      remedy: bound(remedy),
      ...(key !== undefined && { key: bound(key) }),
      ...(column !== undefined && { column: bound(column) }),
    }
  }

  #summarize(): TableSummary {
    if (this.#statuses.size === 0) return {}
    const byState = Map.groupBy(this.#statuses, ([, { state }]) => state)
    const tables: ListedTable[] = []
    const counts: Record<string, number> = {}
    let length = 0
    for (const state of tableStates) {
      const entries = byState.get(state) ?? []
      counts[state] = entries.length
      entries.sort(([a, x], [b, y]) => Number(!x.lag) - Number(!y.lag) || (a < b ? -1 : 1))
      for (const [table, status] of entries) {
        const listed = { table: table.slice(0, maxTextLength), ...status }
        length += JSON.stringify(listed).length
        if (length > maxListLength) break
        tables.push(listed)
      }
    }
    return { tables, table_counts: counts }
  }
}
