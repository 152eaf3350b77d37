/** Divides the columns of a persistent query between the key and the value of its records. */
import { isSame, slot, type Typed, textOf } from '../analyzer/typed.ts'
import { systemColumns } from '../catalog/source.ts'
import { type Span, SqlError } from '../errors.ts'
import type { Query } from '../parser/ast.ts'
import type { Semantics } from '../semantics.ts'
import { checkUnreserved, NameGenerator, type Selected } from './select-list.ts'
import { noKey } from './steps.ts'
import { type Selection, withKey } from './subqueries.ts'

/**
 * With standard semantics, a stream keeps its key only if the query selects all key columns and at
 * least one other column. A table needs its key, and PARTITION BY asks for one, so in these cases
 * unselected key columns are added. ksqlDB's semantics require each key column exactly once.
 */
export function splitProjection(
  { step, keys, selected }: Selection,
  { partitionBy, at }: Query,
  semantics: Semantics,
) {
  checkUnreserved(selected)
  const copies = keys.map((candidates) => copiesOf(candidates, selected))
  if (semantics === 'ksqldb') {
    for (const [index, own] of copies.entries()) checkSelectedOnce(own, keys[index] ?? [], at)
  } else if (!step.isTable && partitionBy.length === 0) {
    const hasKeyAndValue = copies.every((own) => own.length > 0) && selected.length > keys.length
    if (!hasKeyAndValue)
      return { step: withKey(step, noKey), keyColumns: [], valueColumns: selected }
  }
  const names = new NameGenerator([...systemColumns, ...selected])
  const keyColumns = step.key.columns.slice(0, keys.length).map(({ type }, index): Selected => {
    const own = copies[index]?.[0]
    if (own !== undefined) return own
    const written = keys[index]?.[0]?.syntax
    const name = names.next(written?.kind === 'column' ? written.name : 'ROWKEY')
    const syntax = { kind: 'column', source: undefined, name, operands: [], at } as const
    // The value comes from the key of each record, so the expression only supplies the type.
    return { name, expression: slot(-1, { type, syntax }), at, isExplicit: false }
  })
  const valueColumns = selected.filter((column) => !keyColumns.includes(column))
  if (valueColumns.length === 0) {
    const hint = 'Select another column, or copy a key into the value with AS_VALUE.'
    throw new SqlError('NO_VALUE_COLUMNS', 'The query selects only key columns', { at, hint })
  }
  return { step, keyColumns, valueColumns }
}

/**
 * The selected columns that hold one key column. `candidates` are the expressions that denote it,
 * in order of preference, and only the first one that is selected counts.
 */
function copiesOf(candidates: readonly Typed[], selected: readonly Selected[]): Selected[] {
  const all = candidates.map((key) => selected.filter(({ expression }) => isSame(expression, key)))
  return all.find((copies) => copies.length > 0) ?? []
}

function checkSelectedOnce(
  [first, second]: readonly Selected[],
  candidates: readonly Typed[],
  at: Span,
): void {
  if (second !== undefined) {
    const key = textOf(second.expression)
    throw new SqlError('INVALID_KEY', `The key ${key} is selected more than once`, {
      at: second.at,
      hint: `To copy the key into the value, select AS_VALUE(${key}).`,
    })
  }
  if (first !== undefined) return
  if (candidates.length === 0) {
    throw new SqlError(
      'KEY_NOT_PROJECTED',
      'The rows of the subquery have no key among its columns',
      {
        at,
        hint: 'Select the key in the subquery. A UNION ALL of tables gets one from GROUP BY.',
      },
    )
  }
  const choices = [...new Set(candidates.map(textOf))].join(' or ')
  const origin = /^ROWKEY(_\d+)?$/.test(choices)
    ? ' A join adds such a column for a key that no side has: the value that it compares, or the number of a row of a stream.'
    : ''
  throw new SqlError('KEY_NOT_PROJECTED', `The query must select its key, ${choices}`, {
    at,
    hint: `Add ${choices} to the SELECT list.${origin}`,
  })
}
