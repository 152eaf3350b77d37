/**
 * Rejects setups in which a sink would silently damage a copy. The database itself would report no
 * error in any of these cases.
 */
import { hash } from 'node:crypto'
import { ConnectError } from '@naru/connect-api'
import { sourceNameOf, type TableVersion } from '../capture/table-version.ts'
import { type CopyState, retireHint } from './copy-state.ts'
import { policyOf, type SinkConfig } from './sink-config.ts'
import type { SinkDatabase, TableName } from './sink-database.ts'

/** The lock that a running source holds, by which a sink recognizes the source's database. */
export function sourceLockOf(topicPrefix: string): bigint {
  return hash('sha256', `naru.source ${topicPrefix}`, 'buffer').readBigUInt64BE() >> 1n
}

/** @throws ConnectError if the table is the source's own, or the database changes its rows. */
export async function requireSafeTarget(
  database: SinkDatabase,
  table: TableName,
  source: TableVersion,
): Promise<void> {
  // A sink that wrote to the source table would overwrite newer rows with older events, and the
  // source would capture those writes again.
  if ((await database.nameInSource(table, sourceLockOf(source.server))) === source.table) {
    throw new ConnectError(`Cannot copy ${source.table}: its copy is the source table itself`, {
      hint: 'Correct connection.url or table.name.format.',
    })
  }
  // Topics are not ordered among each other, so the delete of a parent row can arrive after newer
  // child rows. An ON DELETE action in the copy would then remove or change those children.
  const keys = await database.cascadingKeys(table)
  if (keys.length === 0) return
  throw new ConnectError(
    `Cannot copy ${source.table}: its copy has an ON DELETE action in ${keys.join(', ')}`,
    {
      hint: "Drop the copy's foreign keys, and restart the task. The source sends the rows that its own actions change.",
    },
  )
}

/**
 * Rejects a second source table that reaches a copy only because the names coincide, as `a.orders`
 * and `b.orders` can. The two would overwrite each other's rows. Merging tables on purpose, with a
 * fixed name or a routing transform, is allowed, and so is a copy that is already shared.
 * @throws ConnectError
 */
export function requireDistinctName(
  states: readonly Pick<CopyState, 'table'>[],
  source: TableVersion,
  config: SinkConfig,
): void {
  const name = sourceNameOf(source)
  const [owner, ...others] = new Set(states.flatMap(({ table }) => table || []))
  if (!owner?.startsWith(`${source.server}:`) || owner === name || others.length > 0) return
  // Names can also coincide because topic names replace special characters with `_`, and table
  // names are matched in lower case.
  const fold = (text: string) => text.toLowerCase().replace(/[^\w-]/g, '_')
  const isAccident =
    config['table.name.format'].includes(`\${source.table}`) || fold(owner) === fold(name)
  if (!isAccident || !policyOf(config).truncates) return
  throw new ConnectError(`Cannot copy ${source.table}: its copy is that of ${owner}`, {
    hint: `Give each its own name, as with \${source.schema} or \${source.db} in table.name.format, or set truncate.enabled=false to merge them. ${retireHint}`,
  })
}
