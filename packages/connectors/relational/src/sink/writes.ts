/** Arranges the writes of a batch into statements, with the result of applying them in order. */
import { isDeepStrictEqual } from 'node:util'
import type { SinkRecord } from '@naru/connect-api'
import { type SchemaAndValue, simpleHeaderConverter, stringifyJson } from '@naru/data'
import type { Cell, RowChange } from './row-change.ts'
import type { SinkConfig } from './sink-config.ts'
import type { Target } from './sink-tables.ts'

export interface Write extends RowChange {
  readonly record: SinkRecord
  /** The result of `table.name.format`. The target is that table, or the one of its load. */
  readonly copy: string
  readonly target: Target
  /** The key of a row that this write replaces, and whose unavailable values it keeps. */
  readonly oldKey?: readonly Cell[]
}

/** Consecutive writes that one statement can apply. */
export type Run = readonly [Write, ...Write[]]

/** PostgreSQL and MySQL both count a statement's parameters in 16 bits. */
const maxParameters = 65_535

export const isPartial = ({ cells }: Write) => cells.some((cell) => cell.isUnavailable)
export const keyText = ({ key }: Write) => stringifyJson(key.map((cell) => cell.value))

/**
 * Whether the target's collation may equate two different record keys, such as 'a' and 'A'. The
 * events of those keys can be in different partitions, and so arrive in any order.
 */
export function hasAmbiguousKey({ version, target }: Write): boolean {
  return version !== undefined && target.insensitiveKey.size > 0
}

export function headerOf({ record }: Write, name: 'oldkey' | 'newkey'): SchemaAndValue | undefined {
  return record.headers?.find(({ key }) => key === `__debezium.${name}`)
}

/**
 * Whether an incomplete row under a new key can be dropped. When a key changes, Naru's sources
 * query the table for the values that the log omits. If values are still missing, the row has since
 * been deleted or has changed its key again, or the query has failed and a reload is needed.
 */
export function isAbandoned(write: Write): boolean {
  return write.version !== undefined && headerOf(write, 'oldkey') !== undefined && isPartial(write)
}

/**
 * A change of the key is a delete, a tombstone and a create. If Debezium's create lacks values that
 * only the old row has, the three become one write.
 */
export function appendWrite(writes: Write[], write: Write): void {
  const header = headerOf(write, 'oldkey')
  let oldKey: readonly Cell[] | undefined
  if (header !== undefined && isPartial(write)) {
    const text = (key: SchemaAndValue) => simpleHeaderConverter.serialize('', key)?.toString()
    const isOldRow = (previous: Write | undefined) =>
      previous?.op === 'delete' &&
      previous.target.table === write.target.table &&
      headerOf(previous, 'newkey') !== undefined &&
      text(previous.record.key) === text(header)
    while (isOldRow(writes.at(-1))) oldKey = writes.pop()?.key
  }
  writes.push(oldKey === undefined ? write : { ...write, oldKey })
}

/** Whether a write starts with an UPDATE. An upsert cannot leave a NOT NULL column unchanged. */
export function isUpdate(write: Write, config: SinkConfig): boolean {
  const mode = config['insert.mode']
  if (write.op !== 'write' || mode === 'insert') return false
  return mode === 'update' || !write.target.canUpsert || isPartial(write)
}

/** The upserts whose row a later write of the batch overwrites or deletes. */
export function supersededWrites(writes: readonly Write[], config: SinkConfig): Write[] {
  const superseded: Write[] = []
  const nextWrites = new Map<string, Write>()
  for (const write of writes.toReversed()) {
    if (isUpdate(write, config)) {
      // An update keeps values of an earlier write, possibly one with another key.
      nextWrites.clear()
      continue
    }
    const { table, key, columns } = write.target
    const row = `${table} ${key} ${keyText(write)}`
    const next = nextWrites.get(row)
    const isCovered = next?.op === 'delete' || (next && `${next.target.columns}` === `${columns}`)
    if (write.op === 'write' && isCovered) superseded.push(write)
    else nextWrites.set(row, write)
  }
  return superseded
}

/**
 * No write is skipped or moved, because other unique keys and foreign keys can depend on every
 * intermediate state. A repeated key therefore ends a run, unless `allowsRepeatedKeys`.
 */
export function runsOf(
  writes: readonly Write[],
  config: SinkConfig,
  allowsRepeatedKeys: boolean,
): Run[] {
  const runs: [Write, ...Write[]][] = []
  const keys = new Set<string | undefined>()
  const needsDistinctKeys = config['insert.mode'] === 'upsert' && !allowsRepeatedKeys
  for (const write of writes) {
    const run = runs.at(-1)
    const width = write.key.length * (hasAmbiguousKey(write) ? 2 : 1) + write.cells.length
    const key = needsDistinctKeys && write.op === 'write' ? keyText(write) : undefined
    const continues =
      run !== undefined &&
      run.length < Math.min(config['batch.size'], Math.floor(maxParameters / width)) &&
      run[0].op === write.op &&
      run[0].copy === write.copy &&
      hasAmbiguousKey(run[0]) === hasAmbiguousKey(write) &&
      (run[0].target === write.target || isDeepStrictEqual(run[0].target, write.target)) &&
      (key === undefined || !keys.has(key)) &&
      !isUpdate(run[0], config) &&
      !isUpdate(write, config)
    if (continues) {
      run.push(write)
    } else {
      runs.push([write])
      keys.clear()
    }
    keys.add(key)
  }
  return runs
}
