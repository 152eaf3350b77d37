/** Reduces a sequence of changes to its effect on each key. */
import type { Row } from '../spec/partitioning.ts'

export type Change = { readonly op: 'none' | 'truncate' } | RowChange

export interface RowChange {
  readonly op: 'write' | 'delete'
  /** A result of `keyText`. */
  readonly key: string
  /** A delete has only the key columns. */
  readonly row: Row
  /** The members of `row` that keep the values of the existing row. */
  readonly missing: readonly string[]
}

export interface NetChanges {
  /** Whether all earlier rows are deleted. */
  readonly clears: boolean
  readonly byKey: ReadonlyMap<string, RowChange>
}

/** A partial write of a row that does not exist has no effect. */
export function collapse(changes: Iterable<Change>): NetChanges {
  const byKey = new Map<string, RowChange>()
  let clears = false
  for (const change of changes) {
    if (change.op === 'truncate') {
      byKey.clear()
      clears = true
    }
    if (!('key' in change)) continue
    const earlier = byKey.get(change.key)
    if (earlier === undefined || change.missing.length === 0) byKey.set(change.key, change)
    else if (earlier.op === 'write') {
      const missing = change.missing.filter((name) => earlier.missing.includes(name))
      byKey.set(change.key, { ...change, row: complete(change, earlier.row), missing })
    }
  }
  return { clears, byKey }
}

export function complete({ row, missing }: RowChange, earlier: Row): Row {
  return { ...row, ...Object.fromEntries(missing.map((name) => [name, earlier[name]])) }
}

/** A string that is equal only for rows with equal values in the named members. */
export function keyText(row: Row, names: readonly string[]): string {
  let text = ''
  for (const name of names) text += valueText(row[name])
  return text
}

function valueText(value: unknown): string {
  if (typeof value === 'string') return `${value.length}:${value}`
  if (value instanceof Buffer) return `x${value.toString('hex')},`
  if (typeof value !== 'object' || value === null) return `${value},`
  return `(${Object.values(value).map(valueText).join('')})`
}
