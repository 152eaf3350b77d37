/** Finds what a publication and the identities of its tables can cost the application or a copy. */
import { ConnectError } from '@naru/connect-api'
import { keyOverride, nameFilter } from '@naru/relational'
import type { SourceConfig } from './source-config.ts'
import type { TableIdentity } from './table-identities.ts'
import { qualifiedName, tableFilter } from './table-list.ts'

const reference = 'as described under "The publication" in the PostgreSQL connector reference'
const maxListed = 5

/** What the risks depend on, besides the tables. */
export interface PublicationSettings {
  /** The row of `pg_publication`, or null if there is none. */
  readonly settings: Readonly<Record<string, unknown>> | null
  readonly isGuarded: boolean
}

/** @param failures The tables that lack the identity which the config asks for. */
export function warningOf(
  config: SourceConfig,
  publication: PublicationSettings,
  tables: readonly TableIdentity[],
  failures: readonly string[],
): string | undefined {
  const unlogged = unloggedKeys(config, publication, tables)
  const omitted = omittedColumns(config, publication, tables)
  const warnings = [
    failures.length > 0 && `Cannot set the replica identity of ${listOf(failures)}.`,
    unlogged && `${unlogged.message}. ${unlogged.hint}`,
    omitted.length > 0 &&
      `Events lack the generated columns ${listOf(omitted)}, which are not published. To accept that, add them to column.exclude.list.`,
    rejectionRisk(config['publication.name'], publication, tables),
  ]
  return warnings.filter(Boolean).join(' ') || undefined
}

/** Undefined unless the publication can make PostgreSQL reject statements of the application. */
function rejectionRisk(
  name: string,
  { settings, isGuarded }: PublicationSettings,
  tables: readonly TableIdentity[],
): string | undefined {
  if (!settings?.['pubupdate'] && !settings?.['pubdelete']) return undefined
  if (settings['puballtables'])
    return `Publication ${name} has all tables, so PostgreSQL rejects the updates and deletes of any table without a key. Replace it, ${reference}.`
  if (isGuarded || tables.every(({ identity }) => identity.kind === 'FULL')) return undefined
  const isChosen = tables.every(({ wanted }) => wanted !== undefined)
  const remedy = isChosen
    ? 'Give every table REPLICA IDENTITY FULL'
    : 'Set replica.identity.autoset.values=.*:FULL'
  return `No event trigger guards publication ${name}. If a table loses its key, PostgreSQL rejects its updates and deletes until it is unpublished. ${remedy}, or have a superuser install the triggers, ${reference}.`
}

/**
 * Returns an error if `message.key.columns` has columns whose old values the log omits. An update
 * of such a column looks like any other, so consumers would keep the row under its old key too. A
 * table with a rule in `replica.identity.autoset.values` has the identity that the user chose.
 */
export function unloggedKeys(
  config: SourceConfig,
  { settings }: PublicationSettings,
  tables: readonly TableIdentity[],
): ConnectError | undefined {
  if (!settings?.['pubupdate']) return undefined
  const filter = tableFilter(config)
  const names = tables.flatMap(({ table, wanted, columns }) => {
    if (wanted !== undefined || columns.length === 0 || table.isPartitioned) return []
    const name = qualifiedName(filter(table, table.ancestors) ?? table)
    const patterns = keyOverride(config, name) ?? []
    return table.columns
      .filter((column) => !columns.includes(column) && patterns.some((it) => it.test(column)))
      .map((column) => `${qualifiedName(table)}.${column}`)
  })
  if (names.length === 0) return undefined
  return new ConnectError(
    `message.key.columns must be in the replica identity, got ${listOf(names)}`,
    {
      hint: 'Add TABLE:FULL to replica.identity.autoset.values. If no key ever changes and no row is deleted, TABLE:DEFAULT will do.',
    },
  )
}

/** The generated columns that the filters include, and the log lacks. */
function omittedColumns(
  config: SourceConfig,
  { settings }: PublicationSettings,
  tables: readonly TableIdentity[],
): string[] {
  const filter = tableFilter(config)
  const isIncluded = nameFilter(config['column.include.list'], config['column.exclude.list'])
  const names = tables.flatMap(({ table, generatedColumns }) => {
    if (table.published === null) return []
    // Before PostgreSQL 18, `attnames` can list generated columns, although the log has none.
    const logged = settings?.['pubgencols'] === undefined ? [] : (table.published.attnames ?? [])
    const name = qualifiedName(filter(table, table.ancestors) ?? table)
    return generatedColumns.flatMap((it) => (logged.includes(it) ? [] : `${name}.${it}`))
  })
  return [...new Set(names)].filter(isIncluded)
}

function listOf(items: readonly string[]): string {
  const rest = items.length > maxListed ? ` and ${items.length - maxListed} more` : ''
  return items.slice(0, maxListed).join(', ') + rest
}
