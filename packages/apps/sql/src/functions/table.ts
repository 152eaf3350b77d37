import type { Row } from '../types/value.ts'
import { T } from './builders.ts'
import { arrayLike, type TableFunction } from './definition.ts'
import { checkArrayLength } from './limits.ts'

function cube(items: Row): Row[] {
  checkArrayLength(2 ** items.filter((item) => item !== null).length * items.length)
  let rows: Row[] = [items]
  for (const [index, item] of items.entries()) {
    if (item !== null) rows = rows.flatMap((row) => [row.with(index, null), row])
  }
  return rows
}

const explode: TableFunction = {
  kind: 'table',
  name: 'EXPLODE',
  description: 'Yields one row for each element of an array.',
  overloads: [{ parameters: [arrayLike(T)], returns: T, create: () => (items: Row) => items }],
}

export const tableFunctions: readonly TableFunction[] = [
  explode,
  {
    ...explode,
    name: 'UNNEST',
    description: 'In SELECT, the same as EXPLODE. It can also be [in FROM](SQL.md#unnest).',
    isReplaceable: true,
  },
  {
    kind: 'table',
    name: 'CUBE_EXPLODE',
    description: 'Yields one row for each way to replace elements of an array with NULL.',
    overloads: [{ parameters: [arrayLike(T)], returns: arrayLike(T), create: () => cube }],
  },
]
