/**
 * Keeps the indexes that a user has added to the copy of a SQL sink.
 *
 * Events cannot tell a renamed column from a dropped and an added one, so the sink drops the old
 * column, and its indexes go with it. The sink therefore reads the indexes before such a change,
 * and creates the lost ones again afterwards. It guesses the renames from the order of the fields.
 * Values never depend on that guess: a wrong one gives a new column an index. If that is unique, it
 * can reject rows, and the table is then set aside until the user drops it.
 */
import { isDeepStrictEqual } from 'node:util'
import { ConnectError, type Logger, RetriableError } from '@naru/connect-api'
import type { SourceField } from './copy-state.ts'
import { type Index, quoteTable, type SinkDatabase, type TableName } from './sink-database.ts'
import { findColumn } from './sink-tables.ts'

export type Rename = readonly [from: string, to: string]

/** Pairs each lost field with the new one that has taken its place, if their types are equal. */
export function guessRenames(
  before: readonly SourceField[],
  after: readonly SourceField[],
): Rename[] {
  const gained = changedFields(after, before)
  return [...changedFields(before, after)].flatMap(([place, lost]) => {
    const field = gained.get(place)
    return field && isDeepStrictEqual(field.type, lost.type) ? [[lost.name, field.name]] : []
  })
}

/** The `fields` that `others` lack, by the last common field and their distance from it. */
function changedFields(fields: readonly SourceField[], others: readonly SourceField[]) {
  const common = new Set(others.map(({ name }) => name))
  const changed = new Map<string, SourceField>()
  let [anchor, distance] = ['', 0]
  for (const field of fields) {
    if (common.has(field.name)) [anchor, distance] = [field.name, 0]
    else changed.set(`${distance++} ${anchor}`, field)
  }
  return changed
}

/**
 * Matches a string, a cast or a function's name, none of which may change, or else captures an
 * identifier. Both databases print keywords in upper case, and quote every name that has capitals.
 */
const token =
  /'(?:[^']|'')*'|::[\w ]+|USING \w+|\w+\(|[A-Z]\w*|("(?:[^"]|"")+"|`(?:[^`]|``)+`|[a-z_][\w$]*)/g

/** Applies renames, in order, to an index's definition. `quote` gets each new name. */
export function renameColumns(
  definition: string,
  renames: readonly Rename[],
  quote: (field: string) => string,
): string {
  return definition.replace(token, (text, identifier: string | undefined) => {
    if (identifier === undefined) return text
    const [mark = ''] = /^["`]/.exec(identifier) ?? []
    const old = mark === '' ? identifier : identifier.slice(1, -1).replaceAll(mark + mark, mark)
    const name = renames.reduce(
      (name, [from, to]) => (name.toLowerCase() === from.toLowerCase() ? to : name),
      old,
    )
    return name === old ? text : quote(name)
  })
}

/**
 * Gives the former indexes of a copy to the altered copy, or to the table that is about to replace
 * it. An index that cannot be created, as one of a dropped column, is only logged.
 */
export async function restoreIndexes(
  { database, logger }: { readonly database: SinkDatabase; readonly logger: Logger },
  name: TableName,
  saved: readonly Index[],
  renames: readonly Rename[] = [],
): Promise<void> {
  if (saved.length === 0) return
  const [table, present] = [await database.describe(name), await database.indexes(name)]
  const quote = (field: string) => database.quote(findColumn(table, field)?.name ?? field)
  for (const old of saved) {
    const index: Index = { ...old, definition: renameColumns(old.definition, renames, quote) }
    const remnant = present.find((it) => it.name === index.name)
    const statement = database.indexing(quoteTable(database, name), index, remnant)
    try {
      if (statement !== undefined) await database.atomically(() => database.execute(statement))
    } catch (error) {
      if (!(error instanceof ConnectError) || error instanceof RetriableError) throw error
      logger.warn('index-not-kept', { table: name.name, ...old, reason: error.message })
    }
  }
}
