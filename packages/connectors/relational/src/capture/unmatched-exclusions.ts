/**
 * Fails the task at a pattern of `column.exclude.list` that hides nothing. A typo can be in any
 * part of a pattern, so any table may have the column that was meant. A failure keeps the log's
 * position, whereas setting every table aside would cost a reload of each.
 */
import { ConnectError, RetriableError } from '@naru/connect-api'
import type { ColumnFilter } from './column-filter.ts'
import { anchored } from './filters.ts'
import type { Layout } from './hidden-columns.ts'

export class UnmatchedExclusions {
  readonly #filter: ColumnFilter
  #patterns: readonly string[] = []

  constructor(filter: ColumnFilter) {
    this.#filter = filter
  }

  /** Takes the patterns that match no column of the catalog. */
  start(patterns: readonly string[]): void {
    this.#patterns = patterns.filter((pattern) => !isParenthesized(pattern))
  }

  /** A pattern for a column that the source has ever seen is no typo. */
  onColumns(table: string, columns: readonly string[]): void {
    this.#patterns = this.#patterns.filter((pattern) => {
      const expression = anchored(pattern)
      return !columns.some((column) => expression.test(`${table}.${column}`))
    })
  }

  /**
   * Call this once the stored states are known. Without tables, the check waits for the first.
   * @throws ConnectError
   */
  async check(listTables: () => Promise<readonly string[]>): Promise<void> {
    if (this.#patterns.length === 0) return
    const tables = await listTables()
    if (tables.length === 0) return
    for (const table of tables) this.#leaveTo(table)
    const [pattern] = this.#patterns
    if (pattern !== undefined) throw new ConnectError(...explain(pattern))
  }

  /**
   * Call this before a table sends anything.
   * @throws RetriableError to check again at a start, because other tables may have come with it.
   */
  onTable(table: string, { columns, parents = [] }: Layout): void {
    const names = columns.map(({ name }) => name)
    for (const name of [table, ...parents]) {
      this.onColumns(name, names)
      this.#leaveTo(name)
    }
    const [pattern] = this.#patterns
    if (pattern !== undefined) throw new RetriableError(...explain(pattern))
  }

  /** A pattern that spells out a table and a column stops only that table (hidden-columns.ts). */
  #leaveTo(table: string): void {
    const own = this.#filter.spelledOut(table).map(({ text }) => text)
    this.#patterns = this.#patterns.filter((pattern) => !own.includes(pattern))
  }
}

function explain(pattern: string): [message: string, options: { hint: string }] {
  const hint = `Correct or remove it. If its column or table will be added later, put it in parentheses: (${pattern})`
  return [`column.exclude.list has ${pattern}, which matches no captured column`, { hint }]
}

/** Whether one plain group encloses the whole pattern, unlike in `(a|b)\.(c|d)`. */
function isParenthesized(pattern: string): boolean {
  let inner = /^\((?!\?)(.*)\)$/s.exec(pattern.replace(/\\.|\[[^\]]*\]/gs, '_'))?.[1]
  while (inner !== undefined && /\([^()]*\)/.test(inner)) inner = inner.replace(/\([^()]*\)/g, '')
  return inner !== undefined && !/[()]/.test(inner)
}
