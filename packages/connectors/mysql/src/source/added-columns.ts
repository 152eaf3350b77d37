/** What an ALTER TABLE gives the existing rows in a new column. The log has no changes for that. */
import type { Token } from './sql-tokens.ts'

/** The text of a simple literal. Null if the column has no default, and undefined for any other. */
export type AddedValue = string | null | undefined

const literalPattern =
  /(NULL|TRUE|FALSE)\b|(-?\d+(?:\.\d+)?)(?![\w.])|'((?:[^'\\]|'')*)'(?!\s*['"])/iy
const keywordValues: Readonly<Record<string, AddedValue>> = { NULL: null, TRUE: '1', FALSE: '0' }

/** The words after ADD that start something other than a column. */
const otherAdditions =
  /^(CHECK|CONSTRAINT|FOREIGN|FULLTEXT|INDEX|KEY|PARTITION|PRIMARY|SPATIAL|UNIQUE)$/

export interface AddedColumn {
  readonly value: AddedValue
  /** Whether `value` stands for the column's default. A renamed column keeps its values. */
  readonly isDefault: boolean
}

/** Returns the new and the renamed columns, by their names in lower case. */
export function addedColumns(sql: string, clauses: readonly Token[]): Map<string, AddedColumn> {
  const added = new Map<string, AddedColumn>()
  const nameOf = (token: Token | undefined) => token?.name?.toLowerCase() ?? ''
  for (const [verb, ...rest] of splitList(clauses)) {
    const hasKeyword = rest[0]?.key === 'COLUMN'
    const operands = rest.slice(hasKeyword ? 1 : 0)
    const [first, second, third] = operands
    if (verb?.key === 'ADD') {
      for (const column of first?.key === '(' ? splitList(operands.slice(1, -1)) : [operands]) {
        if (otherAdditions.test(column[0]?.key ?? '')) continue
        added.set(nameOf(column[0]), { value: addedValueOf(sql, column), isDefault: true })
      }
    } else if (verb?.key === 'CHANGE' || (verb?.key === 'RENAME' && hasKeyword)) {
      const name = nameOf(verb.key === 'CHANGE' ? second : third)
      if (name !== nameOf(first)) added.set(name, { value: undefined, isDefault: false })
    }
  }
  return added
}

export function splitList(tokens: readonly Token[]): Token[][] {
  const items: Token[][] = [[]]
  for (const token of tokens) {
    if (token.key === ',' && token.depth === tokens[0]?.depth) items.push([])
    else items.at(-1)?.push(token)
  }
  return items
}

function addedValueOf(sql: string, [name, ...definition]: readonly Token[]): AddedValue {
  const words = definition.filter(({ depth }) => depth === name?.depth)
  if (words.some(({ key }) => key === 'AS' || key === 'AUTO_INCREMENT' || key === 'SERIAL')) {
    return undefined
  }
  const at = words.findLastIndex(({ key }) => key === 'DEFAULT')
  if (at < 0) return null
  literalPattern.lastIndex = words[at + 1]?.start ?? sql.length
  const [, keyword, number, text] = literalPattern.exec(sql) ?? []
  return keyword ? keywordValues[keyword.toUpperCase()] : (number ?? text?.replaceAll("''", "'"))
}
