import { ConnectError, type TableProblem } from '@naru/connect-api'
import type { CaptureConfig } from './capture-config.ts'
import { parseKeyColumns } from './filters.ts'

interface Definition {
  readonly name: string
  readonly columns: readonly { readonly name: string }[]
  readonly primaryKey: readonly string[]
  readonly problem?: TableProblem | undefined
}

interface NamedColumn {
  readonly name: string
  /** The column's name in events. */
  readonly field: string
}

/**
 * Selects the columns of the record key among those of a `supported` type. A table that can have no
 * events gets no key, and a `problem`.
 * @throws ConnectError if the config is at fault, and no reload could follow its correction.
 */
export function selectKey<Column extends NamedColumn>(
  config: CaptureConfig,
  table: Definition,
  supported: readonly Column[],
  valueColumns: readonly Column[],
): { key: readonly Column[]; problem?: TableProblem } {
  if (table.problem !== undefined) return { key: [], problem: table.problem }
  try {
    const key = keyNames(config, table).map((name) => {
      const column = supported.find((candidate) => candidate.name === name)
      if (column !== undefined) return column
      throw new ConnectError(`Key column ${name} of ${table.name} has an unsupported type`, {
        hint: 'Change the key or its type, or exclude the table. For PostgreSQL, you can remove include.unknown.datatypes=false instead.',
      })
    })
    requireVisible(
      config,
      table.name,
      key.filter((column) => !valueColumns.includes(column)),
    )
    requireDistinctFields(table.name, key)
    requireDistinctFields(table.name, valueColumns)
    return { key }
  } catch (error) {
    if (!(error instanceof ConnectError) || table.primaryKey.length === 0) throw error
    return { key: [], problem: { reason: error.message, remedy: error.hint as string } }
  }
}

const overrides = new WeakMap<CaptureConfig, ReturnType<typeof parseKeyColumns>>()

/** The patterns of the columns that `message.key.columns` selects for a qualified table, if any. */
export function keyOverride(config: CaptureConfig, table: string): RegExp[] | undefined {
  const entries = overrides.getOrInsertComputed(config, () =>
    parseKeyColumns(config['message.key.columns']),
  )
  return entries.find((it) => it.table.test(table))?.columns
}

function keyNames(config: CaptureConfig, table: Definition): readonly string[] {
  const override = keyOverride(config, table.name)
  if (override === undefined) return table.primaryKey
  return override.flatMap((pattern) => {
    const names = table.columns.map(({ name }) => name).filter((name) => pattern.test(name))
    if (names.length > 0) return names
    throw new ConnectError(`No column of ${table.name} matches ${pattern.source}`, {
      hint: 'Correct message.key.columns.',
    })
  })
}

/** An excluded column may be in the record key only if `message.key.columns` asks for that. */
function requireVisible(
  config: CaptureConfig,
  table: string,
  hidden: readonly NamedColumn[],
): void {
  const [column] = hidden
  if (!column || config['column.exclude.list'] === '' || keyOverride(config, table)) return
  throw new ConnectError(`column.exclude.list cannot hide ${table}.${column.name}, a key column`, {
    hint: `Choose the key's columns with message.key.columns=${table}:COLUMN. An excluded column that you name there is published in keys.`,
  })
}

function requireDistinctFields(table: string, columns: readonly NamedColumn[]): void {
  for (const [field, same] of Map.groupBy(columns, (column) => column.field)) {
    if (same.length === 1) continue
    const names = same.map(({ name }) => name).join(' and ')
    throw new ConnectError(`Columns ${names} of ${table} would both be named ${field}`, {
      hint: 'Set field.name.adjustment.mode=avro_unicode, or exclude one of them.',
    })
  }
}
