/**
 * Plans `SELECT DISTINCT` as a deduplication with `ROW_NUMBER` (ranking.ts): partition by all
 * selected columns, and keep the first row of each partition.
 */
import { identityOf, slot, type Typed } from '../analyzer/typed.ts'
import { SqlError } from '../errors.ts'
import type { Query } from '../parser/ast.ts'
import { BIGINT } from '../types/sql-type.ts'
import type { Planning } from './planning.ts'
import { planRanking } from './ranking.ts'
import { checkKeyType, distinct } from './rules.ts'
import { internalKey } from './steps.ts'
import { type Selection, withKey } from './subqueries.ts'

export function planDistinct(input: Selection, query: Query, planning: Planning): Selection {
  const other = query.partitionBy[0] ?? query.select.find(({ kind }) => kind === 'rowNumber')
  if (other !== undefined) {
    const message = 'SELECT DISTINCT cannot have PARTITION BY or ROW_NUMBER'
    throw new SqlError('INVALID_QUERY', message, { at: other.at, hint: 'Use a subquery.' })
  }
  const { selected, columns } = input
  const lifted = new Map(selected.map(({ expression }, i) => [identityOf(expression), columns[i]]))
  const isCopy = (node: Typed) =>
    node.kind === 'call' &&
    node.definition.name === 'AS_VALUE' &&
    lifted.has(identityOf(node.operands[0] as Typed))
  const keys = distinct(selected.map(({ expression }) => expression)).filter((it) => !isCopy(it))
  const syntax = { kind: 'call', name: 'ROW_NUMBER', operands: [], at: query.at } as const
  const rowNumber = slot(-1, { type: BIGINT, syntax })
  const ranking = { rowNumber, partitionBy: keys.map(checkKeyType), orderBy: [], limit: 1 }
  const result = planRanking(input, ranking, (it) => lifted.get(identityOf(it)) as Typed, planning)
  // The ranking has made every column part of the key. A stream drops that key, because it would
  // have no columns left for the values of its records.
  if (result.step.isTable) return result
  return { ...result, step: withKey(result.step, internalKey([])), keys: [] }
}
