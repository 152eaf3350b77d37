import { type Column, isWindowBound, type Source, systemColumns } from '../catalog/source.ts'
import { didYouMean, type Span, SqlError } from '../errors.ts'
import type { ColumnReference } from '../parser/ast.ts'
import { type Field, formatName } from '../types/sql-type.ts'
import { slot, type Typed } from './typed.ts'

export interface ScopeColumn extends Field {
  /** The alias of its stream or table. The synthetic key of a join has none. */
  readonly source: string | undefined
  readonly role: Column['role'] | 'system'
  /** The column's position in the row. */
  readonly index: number
}

/** The columns of a source whose row starts at `offset`. */
export function columnsOf(source: Source, alias: string, offset = 0): ScopeColumn[] {
  const system = systemColumns.map((column) => ({ ...column, role: 'system' as const }))
  return [...system, ...source.columns]
    .map(({ name, type, role }, index) => ({
      name,
      type,
      role,
      source: alias,
      index: offset + index,
    }))
    .filter(({ name }) => source.window !== undefined || !isWindowBound(name))
}

/** The columns that expressions can refer to. */
export class Scope {
  readonly columns: readonly ScopeColumn[]
  readonly #byName: Map<string, ScopeColumn[]>

  constructor(columns: readonly ScopeColumn[]) {
    this.columns = columns
    this.#byName = Map.groupBy(columns, ({ name }) => name)
  }

  named(name: string): readonly ScopeColumn[] {
    return this.#byName.get(name) ?? []
  }

  checkSource(alias: string, at: Span): void {
    const aliases = new Set(this.columns.flatMap(({ source }) => source ?? []))
    if (aliases.has(alias)) return
    const hint =
      this.named(alias)[0]?.type.kind === 'STRUCT'
        ? `The fields of a struct are accessed with ->, as in ${formatName(alias)}->FIELD.`
        : (didYouMean(alias, aliases) ?? `The query has ${[...aliases].join(', ') || 'none'}.`)
    const message = `${formatName(alias)} is not a stream, table or alias of this query`
    throw new SqlError('UNKNOWN_SOURCE', message, { at, hint })
  }

  find({ source, name, at }: ColumnReference): ScopeColumn {
    if (source !== undefined) this.checkSource(source, at)
    const isCandidate = (column: ScopeColumn) => source === undefined || column.source === source
    const exact = this.named(name).filter(isCandidate)
    // Flink quotes a name to escape a keyword, and does not change the case of any.
    const isAlike = (column: ScopeColumn) => column.name.toUpperCase() === name.toUpperCase()
    const matches = exact.length > 0 ? exact : this.columns.filter(isAlike).filter(isCandidate)
    const [match] = matches
    if (match === undefined) {
      const names = this.columns.filter(isCandidate).map((column) => formatName(column.name))
      const hint = isWindowBound(name)
        ? `${name} requires a windowed source, or is in the SELECT list of a windowed aggregation.`
        : (didYouMean(name, names) ?? `The columns are ${names.slice(0, 30).join(', ') || 'none'}.`)
      throw new SqlError('UNKNOWN_COLUMN', `Column ${formatName(name)} does not exist`, {
        at,
        hint,
      })
    }
    if (matches.length === 1) return match
    const hint = `Write ${matches.map((column) => `${column.source}.${formatName(column.name)}`).join(' or ')}.`
    throw new SqlError('AMBIGUOUS_COLUMN', `Column ${formatName(name)} is ambiguous`, { at, hint })
  }

  /** An expression for a column. */
  read({ source, name, type, index }: ScopeColumn, at: Span): Typed {
    const qualifier = this.named(name).length > 1 ? source : undefined
    return slot(index, {
      type,
      syntax: { kind: 'column', source: qualifier, name, operands: [], at },
    })
  }
}
