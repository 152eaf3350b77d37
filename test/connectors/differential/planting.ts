/** Makes small differences in a copy, for `verify` to find. */
import { printerOf } from './sql-oracle.ts'
import type { Column } from './sql-table.ts'
import type { Edit, Row, Store, StoredTable } from './store.ts'
import type { Choices, Finding, Planted } from './subject.ts'

/** The smallest changes of a value's text. Its column may reject or ignore them. */
function neighborsOf(text: string | null): (string | null)[] {
  if (text === null) return ['', '0']
  const lastDigit = text.replace(/\d(?=\D*$)(?<!\+00)|\d(?=\+00$)/, (it) => String(Number(it) ^ 1))
  const otherCase = text.replace(/[a-z](?=[^a-z]*$)/i, (it) =>
    it === it.toLowerCase() ? it.toUpperCase() : it.toLowerCase(),
  )
  const opposite = { t: 'f', f: 't', true: 'false', false: 'true' }[text] ?? text
  const end = text.startsWith('\\x') ? '00' : /^@?[\d.:+ -]+$/.test(text) ? '' : ' '
  // PostgreSQL's own `=` takes these intervals for equal.
  const inDays = text.replace(/^(-?\d+) mons?$/, (_, months) => `${months * 30} days`)
  const inHours = text.replace(/^(-?\d+) days?$/, (_, days) => `${days * 24} hours`)
  const all = [lastDigit, lastDigit, otherCase, opposite, text + end, inDays, inHours]
  return all.filter((it) => it !== text)
}

function editsOf({ rows, columns, key }: StoredTable, choices: Choices): Edit[] {
  const others = columns.filter((name) => !key.includes(name))
  return choices
    .shuffled(rows)
    .slice(0, 1 + choices.below(8))
    .map((row) => {
      const n = row.get('n') as string
      const op = choices.pick(['delete', 'duplicate', 'update', 'update', 'update'] as const)
      if (op === 'delete') return { op, n }
      const column = choices.pick(op === 'duplicate' || choices.chance(0.1) ? key : others)
      const neighbors = choices.chance(0.1) ? [] : neighborsOf(row.get(column) ?? null)
      // No event can name a row whose key is null.
      if (neighbors.length === 0 && key.includes(column)) return { op: 'delete', n }
      return { op, n, column, value: neighbors.length === 0 ? null : choices.pick(neighbors) }
    })
}

/** The differences are those between two reads of the copy, whichever edits took effect. */
export async function plant(
  store: Store,
  table: string,
  columns: readonly Column[],
  key: readonly string[],
  choices: Choices,
): Promise<Planted> {
  const before = await store.read(table)
  const print = printerOf(columns)
  const keyOf = (row: Row) => key.map((name) => print(name, row)).join()
  const describe = (kind: string, row: Row, changed: readonly string[] = []) =>
    `${kind} ${keyOf(row)} ${changed.toSorted()}`.trim()
  const describeFinding = ({ kind, key: found, columns: changed }: Finding) => {
    const isBytes = (name: string) =>
      columns.some((c) => c.name === name && c.type.kind === 'bytes')
    const values = Object.entries(found).map(
      ([name, text]) => [name, isBytes(name) ? text.replace(/^(\\x)?/, '\\x') : text] as const,
    )
    return describe(kind, new Map(values), kind === 'changed' ? changed : [])
  }
  // Each repair waits for the pipeline, which takes seconds.
  if (before === undefined || choices.chance(0.8)) return { expected: [], describeFinding }
  await store.edit(table, editsOf({ ...before, key }, choices), key)
  const after = new Map((await store.read(table))?.rows.map((row) => [keyOf(row), row]))
  // Iceberg keeps JSON and unbounded numbers as strings, in which every character counts.
  const stored = store.name === 'iceberg' ? (name: string, row: Row) => row.get(name) : print
  const expected = before.rows.flatMap((row) => {
    const now = after.get(keyOf(row))
    if (now === undefined) return describe('missing', row)
    after.delete(keyOf(row))
    const changed = before.columns.filter((name) => stored(name, row) !== stored(name, now))
    return changed.length === 0 ? [] : describe('changed', row, changed)
  })
  for (const row of after.values()) expected.push(describe('extra', row))
  return { expected, describeFinding }
}
