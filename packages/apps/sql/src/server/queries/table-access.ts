/** Decides which keys and windows a pull query reads, within the scans that are enabled. */
import { findAll } from '../../analyzer/typed.ts'
import { keyColumns, type Source, systemColumns } from '../../catalog/source.ts'
import type { RowQuery } from '../../engine/row-query.ts'
import { SqlError } from '../../errors.ts'
import { compile } from '../../expressions/compile.ts'
import type { Query } from '../../parser/ast.ts'
import type { QueryProperties } from '../config.ts'
import { boundsOf, countConditions, type Folder, keysOf } from './access-path.ts'
import type { AccessPath } from './table-reader.ts'

const [windowStart, windowEnd] = ['WINDOWSTART', 'WINDOWEND'].map((name) =>
  systemColumns.findIndex((column) => column.name === name),
) as [number, number]

export function accessPathOf(
  query: Query,
  { source, where }: RowQuery,
  properties: QueryProperties,
  now: () => number,
): AccessPath {
  const fold: Folder = (node) => {
    if (node.kind === 'constant') return node.value
    if (findAll(node, ({ kind }) => kind === 'slot').length > 0) return undefined
    return compile(node, { properties, now, onError() {} })([])
  }
  const bounds = (position: number) => (where === undefined ? {} : boundsOf(where, position, fold))
  const positions = keyColumns(source).map(
    (column) => systemColumns.length + source.columns.indexOf(column),
  )
  const allowsScans = properties['ksql.query.pull.table.scan.enabled']
  // ksqlDB counts several conditions on one key column as a table scan, although they read less.
  if (!allowsScans && where && positions.some((position) => countConditions(where, position) > 1)) {
    throw new SqlError(
      'INVALID_QUERY',
      'The query has several conditions on one key column, but ksql.query.pull.table.scan.enabled is false',
      { at: where.syntax.at, hint: 'Keep one of them, or enable table scans.' },
    )
  }
  const windows = source.window && windowRange(source, bounds(windowStart), bounds(windowEnd))
  const keys = where && keysOf(where, positions, fold)
  if (keys !== undefined)
    return { keys: keys.filter((key) => key.length > 1 || key[0] !== null), windows }
  if (properties['ksql.query.pull.range.scan.enabled'] && hasOrderedKeys(source)) {
    const { from, to } = bounds(positions[0] as number)
    // The store compares UTF-8, which cannot encode a lone surrogate. Any bound with a code unit
    // from U+D800 up is left open.
    const bound = (value: unknown) =>
      typeof value === 'string' && !/[\ud800-\uffff]/.test(value) ? [value] : undefined
    const range = { from: bound(from), to: bound(to) }
    if (range.from || range.to) return { range, windows }
  }
  if (allowsScans) return { windows }
  throw new SqlError(
    'INVALID_QUERY',
    'The query requires a table scan, but ksql.query.pull.table.scan.enabled is false',
    {
      at: (query.where ?? query).at,
      hint: `Compare ${keyColumns(source)
        .map(({ name }) => name)
        .join(' and ')} with constants, by = or IN.`,
    },
  )
}

function hasOrderedKeys(source: Source): boolean {
  return (
    source.keyFormat.name === 'KAFKA' &&
    !source.window &&
    keyColumns(source)[0]?.type.kind === 'STRING'
  )
}

/** Time windows are selected by their start, and sessions by overlap. */
function windowRange({ window }: Source, start: ReturnType<typeof boundsOf>, end: typeof start) {
  const sizeMs = window?.sizeMs ?? 0
  return {
    from: Math.max(Number(start.from ?? 0), Number(end.from ?? 0) - sizeMs),
    to: Math.min(Number(start.to ?? Infinity), Number(end.to ?? Infinity) - sizeMs),
  }
}
