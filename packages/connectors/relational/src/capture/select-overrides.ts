/** `snapshot.select.statement.overrides`: queries that replace those of the initial snapshot. */
import { type CaptureConfig, type CaptureContext, overrideStatement } from './capture-config.ts'
import type { Row } from './captured-table.ts'

const key = 'snapshot.select.statement.overrides'

/**
 * Returns a FROM item with the rows of a table's override, if it has one. `clause` is appended to
 * the override's query.
 */
export function overrideOf(config: CaptureConfig, table: string, clause = ''): string | undefined {
  const listed = config[key].find((name) => unquoted(name) === table)
  const statement = listed === undefined ? undefined : overrideStatement(config, listed)
  // The line break ends a trailing comment.
  return statement && `(${statement.replace(/;\s*$/, '')}\n${clause}) AS naru_override`
}

export function reportUnusedOverrides({ config, logger }: CaptureContext, tables: string[]): void {
  for (const pattern of config[key]) {
    if (!tables.includes(unquoted(pattern))) logger.warn('filter-unmatched', { key, pattern })
  }
}

/** Turns rows of the `selected` columns into rows of all. The others are unknown, and not null. */
export async function* widenRows<Raw, Column>(
  batches: AsyncIterable<readonly Row<Raw>[]>,
  selected: readonly Column[],
  all: readonly Column[],
): AsyncGenerator<readonly Row<Raw>[]> {
  const indexes = all.map((column) => selected.indexOf(column))
  const widen = (row: Row<Raw>) => indexes.map((index) => row[index])
  for await (const rows of batches) yield selected.length === all.length ? rows : rows.map(widen)
}

const unquoted = (name: string) => name.replace(/["`]/g, '')
