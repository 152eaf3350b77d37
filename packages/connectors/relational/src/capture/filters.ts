import type { Logger } from '@naru/connect-api'
import { compileNamePattern, splitPatterns } from '@naru/patterns'

/** The patterns that spell out one qualified name, as `shop.orders` and `shop\.orders` do. */
export function literalNames(list: string): string[] {
  const names = splitPatterns(list).map((pattern) => pattern.replace('\\.', '.'))
  return names.filter((name) => /^[\w-]+\.[\w-]+$/.test(name))
}

/** Debezium matches the whole name and ignores case. */
export function anchored(pattern: string): RegExp {
  return compileNamePattern(pattern, { ignoresCase: true })
}

/** An empty include list includes everything. */
export function nameFilter(include: string, exclude: string): (name: string) => boolean {
  const included = splitPatterns(include).map(anchored)
  const excluded = splitPatterns(exclude).map(anchored)
  return (name) =>
    (included.length === 0 || included.some((pattern) => pattern.test(name))) &&
    !excluded.some((pattern) => pattern.test(name))
}

/** Parses `message.key.columns`. */
export function parseKeyColumns(value: string): { table: RegExp; columns: RegExp[] }[] {
  const entries = value.split(';').filter((entry) => entry.trim() !== '')
  return entries.map((entry) => {
    const [table = '', columns, ...rest] = entry.split(':')
    if (columns === undefined || rest.length > 0) {
      throw new Error(`expected TABLE:COLUMN[,COLUMN], got ${entry}`)
    }
    return { table: anchored(table.trim()), columns: splitPatterns(columns).map(anchored) }
  })
}

/** A table that the filters were applied to. */
export interface FilteredTable {
  /** The schema or database. */
  readonly namespace: string
  readonly name: string
  /** Whether the source delivers the table's rows. */
  readonly isCaptured: boolean
  /** The names of all its columns. Only those of captured tables are needed. */
  readonly columns: readonly string[]
}

/**
 * Logs `filter-unmatched` for each pattern that has no effect, and `no-table-captured` if nothing
 * is left. The table may be created later. Returns those patterns of `column.exclude.list`, about
 * which unmatched-exclusions.ts decides.
 * @param level Names the include and exclude lists above the tables.
 * @param tables All tables that the user can see.
 */
export function reportUnmatchedFilters(
  { config, logger }: { config: Readonly<Record<string, unknown>>; logger: Logger },
  level: 'schema' | 'database',
  tables: readonly FilteredTable[],
): string[] {
  const exclusions: string[] = []
  const captured = tables.filter(({ isCaptured }) => isCaptured)
  const qualified = ({ namespace, name }: FilteredTable) => `${namespace}.${name}`
  const columns = captured.flatMap((table) =>
    table.columns.map((column) => `${qualified(table)}.${column}`),
  )
  const candidates = {
    [`${level}.include.list`]: captured.map(({ namespace }) => namespace),
    [`${level}.exclude.list`]: tables.map(({ namespace }) => namespace),
    'table.include.list': captured.map(qualified),
    'table.exclude.list': tables.map(qualified),
    'column.include.list': columns,
    'column.exclude.list': columns,
    'message.key.columns': captured.map(qualified),
  }
  for (const [key, names] of Object.entries(candidates)) {
    const list = String(config[key] ?? '')
    const patterns =
      key === 'message.key.columns'
        ? list.split(';').flatMap((entry) => entry.split(':')[0]?.trim() || [])
        : splitPatterns(list)
    for (const pattern of patterns) {
      const expression = anchored(pattern)
      if (!names.some((name) => expression.test(name))) {
        logger.warn('filter-unmatched', { key, pattern })
        if (key === 'column.exclude.list') exclusions.push(pattern)
      }
    }
  }
  const signals = String(config['signal.data.collection'] ?? '')
  const isSignalTable = (table: FilteredTable) =>
    qualified(table).toLowerCase() === signals.toLowerCase()
  if (signals !== '' && !captured.some(isSignalTable)) {
    logger.warn('filter-unmatched', { key: 'signal.data.collection', pattern: signals })
  }
  if (captured.length === 0) logger.warn('no-table-captured')
  return exclusions
}
