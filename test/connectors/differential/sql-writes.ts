/** Generates the statements that change rows. */
import type { Column, SqlTable, Step } from './sql-table.ts'

/** Some writes, which may form a transaction. */
export function transaction(table: SqlTable): Step {
  const { choices } = table
  const writes = () => choices.times(1, 3, () => write(table)).flat()
  const undone = () => {
    const rows = new Map(table.rows)
    const statements = writes()
    table.rows = rows
    return statements
  }
  if (choices.chance(0.4)) return writes()
  if (choices.uses('rollback', 0.15)) return ['BEGIN', ...undone(), 'ROLLBACK']
  choices.uses('transaction')
  if (!choices.uses('savepoint', 0.2)) return ['BEGIN', ...writes(), 'COMMIT']
  return ['BEGIN', ...writes(), 'SAVEPOINT s', ...undone(), 'ROLLBACK TO SAVEPOINT s', 'COMMIT']
}

export function write(table: SqlTable): string[] {
  const { choices, rows } = table
  if (choices.uses('bulk insert', 0.015)) return [table.insert(table.newKeys(20, 60))]
  if (table.keyKind === 'none' || rows.size < 2 || choices.chance(0.25)) return [table.insert()]
  const some = choices.shuffled([...rows.keys()]).slice(0, choices.pick([2, 3, 5, 50]))
  const [row, other] = some as [number, number]
  const remove = (removed: readonly number[]) => {
    for (const each of removed) rows.delete(each)
    return `DELETE FROM ${table.id} WHERE n IN (${removed})`
  }
  if (table.hasSecondKey && choices.chance(0.2)) {
    // A redelivered or overtaken change can meet another owner of its value.
    return [
      update(table, `u = ${table.nextSerial()}`, `n = ${row}`),
      update(table, `u = ${table.nextSerial()}`, `u = ${other}`),
      update(table, `u = ${other}`, `n = ${row}`),
    ]
  }
  if (choices.uses('delete', 0.15)) return [remove(choices.chance(0.8) ? [row] : some)]
  if (choices.uses('key reuse', 0.08)) {
    const key = rows.get(row) as number
    return [remove([row]), table.insert([key])]
  }
  if (choices.allows('key change') && choices.chance(0.3)) {
    if (table.hasLarge && !table.hasFullIdentity) choices.uses('key change with unchanged TOAST')
    return choices.oneOf(keyChanges(table, some))()
  }
  choices.uses('update')
  const changed = table.columns.filter(() => choices.chance(0.4))
  const set = changed.map((column) => `${column.id} = ${table.value(column)}`).join(', ')
  return [update(table, set || 'n = n', choices.chance(0.5) ? `n = ${row}` : `n % 3 = ${row % 3}`)]
}

const update = (table: SqlTable, set: string, where: string) =>
  `UPDATE ${table.id} SET ${set} WHERE ${where}`

type Move = readonly [row: number, key: number]

/** `some` are at least two rows. */
function keyChanges(table: SqlTable, some: readonly number[]): Record<string, () => string[]> {
  const { dialect, keyColumns, rows, choices } = table
  const [first, last] = [keyColumns[0], keyColumns.at(-1)] as [Column, Column]
  const [row, other] = some as [number, number]
  const keyOf = (each: number | undefined) => rows.get(each ?? -1) as number
  const atOnce = (moves: readonly Move[], suffix = '') => {
    const cases = moves.map(([each, key]) => {
      rows.set(each, key)
      return `WHEN ${each} THEN ${dialect.cast(last.type.key?.(key) as string, last.type)}`
    })
    const where = `n IN (${moves.map(([each]) => each)})${suffix}`
    return [update(table, `${last.id} = CASE n ${cases.join(' ')} END`, where)]
  }
  const inOrder = (moves: readonly Move[]) =>
    moves.flatMap(([each, key]) => {
      rows.set(each, key)
      return update(table, `${last.id} = ${last.type.key?.(key)}`, `n = ${each}`)
    })
  const swap: Move[] = [
    [other, keyOf(row)],
    [row, keyOf(other)],
  ]
  return {
    'key change of one row': () => inOrder([[row, table.nextSerial()]]),
    'key change of many rows': () => atOnce(some.map((each) => [each, table.nextSerial()])),
    'key change that shifts rows'() {
      const moves = some.map(
        (each, at): Move => [each, at === 0 ? table.nextSerial() : keyOf(some[at - 1])],
      )
      if (table.isDeferrable) return atOnce(moves)
      return dialect.orderBy ? atOnce(moves, dialect.orderBy(some)) : inOrder(moves)
    },
    'key change that swaps rows': () =>
      table.isDeferrable ? atOnce(swap) : inOrder([[row, table.nextSerial()], ...swap]),
    ...(first !== last && {
      'key change in part of the key': () => [
        update(table, `${first.id} = ${first.type.key?.(choices.below(4))}`, `n IN (${some})`),
      ],
    }),
    ...(/^'k\d+'$/.test(last.type.key?.(keyOf(row)) ?? '') && {
      'key change of case only': () => [
        update(table, `${last.id} = UPPER(${last.id})`, `n = ${row}`),
      ],
    }),
  }
}
