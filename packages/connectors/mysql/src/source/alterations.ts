/** What an ALTER TABLE may do to the existing rows. The log has no changes for that. */
import { splitList } from './added-columns.ts'
import { labelsOf, parseColumnType } from './column-definition.ts'
import type { Token } from './sql-tokens.ts'

/** The names of columns are in lower case. */
export interface Alteration {
  readonly rows?: 'removed' | 'replaced' | undefined
  /** The columns that get a new definition under the same name. Undefined stands for all. */
  readonly modified: readonly string[] | undefined
  /** The names that now belong to a new column, or to one that had another name. */
  readonly assigned: readonly string[]
}

/** What decides the values that a column can hold. */
export interface StoredType {
  readonly type: string
  readonly optional: boolean
  readonly charset?: string | null | undefined
  /** Whether the server computes the values, or replaces zeros. */
  readonly generation?: string | undefined
}

export function alterationOf(clauses: readonly Token[], assigned: readonly string[]): Alteration {
  let rows: Alteration['rows']
  let modified: string[] | undefined = []
  for (const [verb, ...rest] of splitList(clauses)) {
    const key = `${verb?.key} ${rest[0]?.key}`
    if (/^(DROP|TRUNCATE|CONVERT) PARTITION$/.test(key)) rows = 'removed'
    if (key === 'CONVERT TABLE') rows = 'replaced'
    if (/^(EXCHANGE|IMPORT) (PARTITION|TABLESPACE)$/.test(key)) rows = 'replaced'
    if (key === 'CONVERT TO') modified = undefined
    if (verb?.key !== 'MODIFY' && verb?.key !== 'CHANGE') continue
    const name = rest[rest[0]?.key === 'COLUMN' ? 1 : 0]?.name
    modified?.push(name?.toLowerCase() ?? '')
  }
  return { rows, modified, assigned }
}

const integers = ['tinyint', 'smallint', 'mediumint', 'int', 'bigint']
const largeLengths: Readonly<Record<string, number>> = {
  tiny: 2 ** 8,
  '': 2 ** 16,
  medium: 2 ** 24,
  long: 2 ** 32,
}

/** Whether every value of a column survives its new definition, whatever the `sql_mode`. */
export function keepsValues(before: StoredType, after: StoredType): boolean {
  if ((before.optional && !after.optional) || before.generation !== after.generation) return false
  const isUnicode = after.charset === 'utf8mb4' && !/text$/.test(after.type)
  if (before.charset !== after.charset && !(before.charset && isUnicode)) return false
  if (before.type === after.type) return true
  const [old, next] = [parseColumnType(before.type), parseColumnType(after.type)]
  const sizesOf = ({ parameters }: typeof old) => parameters.split(',').map(Number)
  const [[oldSize = 0, oldScale = 0], [size = 0, scale = 0]] = [sizesOf(old), sizesOf(next)]
  if (integers.includes(old.base) && integers.includes(next.base)) {
    const growth = integers.indexOf(next.base) - integers.indexOf(old.base)
    return old.isUnsigned === next.isUnsigned ? growth >= 0 : old.isUnsigned && growth > 0
  }
  const [, oldPrefix, oldKind] = /^(tiny|medium|long|)(text|blob)$/.exec(old.base) ?? []
  const [, prefix, kind] = /^(tiny|medium|long|)(text|blob)$/.exec(next.base) ?? []
  if (prefix !== undefined) {
    const length = largeLengths[prefix] as number
    if (oldPrefix !== undefined)
      return kind === oldKind && length >= (largeLengths[oldPrefix] as number)
    // A character takes up to four bytes.
    return old.base === (kind === 'text' ? 'varchar' : 'varbinary') && length > 4 * oldSize
  }
  if (old.base !== next.base || old.isUnsigned !== next.isUnsigned) return false
  if (old.base === 'enum' || old.base === 'set') {
    const labels = labelsOf(next.parameters)
    return labelsOf(old.parameters).every((label, index) => labels[index] === label)
  }
  return (
    /^(char|varchar|varbinary|decimal)$/.test(old.base) && size >= oldSize && scale === oldScale
  )
}
