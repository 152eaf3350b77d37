/**
 * Decides how an Iceberg table follows a change of its source table's columns. A database logs no
 * events for the rows that DDL changes, so the sink must *backfill* them, for example with a new
 * column's initial value. If it cannot know their values, it reports a doubt. Neither is needed if
 * the source sends all rows again.
 */
import { promote } from '../records/evolution.ts'
import { typeOfSchema } from '../records/inference.ts'
import { childrenOf, type Field, type Type } from '../spec/schema.ts'
import type { NamedSchema } from './events.ts'
import { encodeInitial, type SourceColumn, type SourceState, unknownInitial } from './state.ts'

/** What the existing rows get in a column: its initial value, or that of a column it replaces. */
export type Backfill =
  | { readonly name: string; readonly initial: string }
  | { readonly name: string; readonly from: Field }

export interface ColumnChanges {
  readonly columns: SourceColumn[]
  /** The names that the source no longer has. */
  readonly dropped: string[]
  /** The columns that the table loses. Those that the source still has are added again. */
  readonly removed: Field[]
  readonly backfills: Backfill[]
  /** The changes after which the existing rows would differ from the source's. */
  readonly doubts: string[]
}

export interface ColumnContext {
  readonly source: SourceState
  /** The other sources of the table. */
  readonly others: readonly SourceState[]
  readonly columnOf: (name: string) => Field | undefined
  /**
   * Whether the event has a table version. Only then does a missing field mean a dropped column,
   * because otherwise the event may simply be older than the field.
   */
  readonly isVersioned: boolean
  /** Whether the source sends all rows again, or the table can have none. */
  readonly isReplaced: boolean
}

export function compareColumns(fields: readonly NamedSchema[], context: ColumnContext) {
  const { source, others, columnOf, isVersioned } = context
  const changes: ColumnChanges = {
    columns: [],
    dropped: [],
    removed: [],
    backfills: [],
    doubts: [],
  }
  const shared = new Map(others.flatMap(({ columns }) => columns.map((it) => [it.name, it])))
  const known = new Map(source.columns.map((column) => [column.name, column]))
  for (const field of fields) {
    compareColumn(field, known.get(field.name), shared.get(field.name), context, changes)
    known.delete(field.name)
  }
  if (!isVersioned) return { ...changes, columns: [...changes.columns, ...known.values()] }
  // A name that has changed only in case may still match its column.
  const used = new Set([...fields, ...shared.values()].map(({ name }) => columnOf(name)))
  for (const name of known.keys()) {
    changes.dropped.push(name)
    const column = columnOf(name)
    if (column !== undefined && !used.has(column)) changes.removed.push(column)
  }
  return changes
}

function compareColumn(
  { name, schema }: NamedSchema,
  known: SourceColumn | undefined,
  shared: SourceColumn | undefined,
  { source, columnOf, isVersioned, isReplaced }: ColumnContext,
  changes: ColumnChanges,
): void {
  const needed = schema === null ? undefined : typeOfSchema(schema, true)
  const type = needed && typeText(needed)
  const column = columnOf(name)
  // Later events may no longer state the initial value. Keep the first one for as long as events
  // from before the column can still arrive.
  const keepsInitial = known !== undefined && !(isVersioned && isReplaced)
  const initial = keepsInitial ? known.initial : encodeInitial(name, schema)
  changes.columns.push(known && !isVersioned ? known : { name, type, initial })
  const lacksColumn = column === undefined && schema !== null
  if (lacksColumn || (known === undefined && source.described >= 0)) {
    if (isReplaced || (shared !== undefined && shared.initial === initial)) return
    if (initial === unknownInitial || shared !== undefined)
      changes.doubts.push(`the existing rows have unknown values in the new column ${name}`)
    else if (initial !== undefined) changes.backfills.push({ name, initial })
    return
  }
  const isRetyped = isVersioned && known?.type !== undefined && known.type !== type
  if (!isRetyped || column === undefined || needed === undefined) return
  if (fits(column.type, needed, !isReplaced)) return
  changes.removed.push(column)
  if (shared !== undefined) changes.doubts.push(`the shared column ${name} has another type`)
  else if (isReplaced) return
  else if (isExactNumber(column.type) && isExactNumber(needed))
    changes.backfills.push({ name, from: column })
  else changes.doubts.push(`the column ${name} has changed from ${known?.type} to ${type}`)
}

/** Whether a column can stay for a type, after a promotion if necessary. */
function fits(column: Type, needed: Type, mayBeWider: boolean): boolean {
  if (typeof column === 'string' && typeof needed === 'string') {
    const [from, to] = [typeText(column), typeText(needed)]
    return promote(from, to) === to || (mayBeWider && promote(to, from) === from)
  }
  if (typeof column === 'string' || typeof needed === 'string') return false
  const isKept = ({ name, type }: Field) =>
    childrenOf(needed).some((each) => each.name === name && fits(type, each.type, mayBeWider))
  return column.type === needed.type && childrenOf(column).every(isKept)
}

function isExactNumber(type: Type): boolean {
  return typeof type === 'string' && /^(int|long|decimal)/.test(type)
}

function typeText(type: Type): string {
  if (typeof type === 'string') return type.replaceAll(' ', '')
  return `${type.type}<${childrenOf(type).map((each) => `${each.name}:${typeText(each.type)}`)}>`
}
