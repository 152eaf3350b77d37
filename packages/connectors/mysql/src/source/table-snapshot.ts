import type { ConnectRecord } from '@naru/connect-api'
import {
  outboxOrder,
  overrideOf,
  reportUnusedOverrides,
  type Snapshot,
  type SnapshotTable,
  widenRows,
} from '@naru/relational'
import { noTimeout, quote, type Session } from '../connection.ts'
import { streamRows } from '../query-stream.ts'
import type { SnapshotView } from './cascades/snapshot-view.ts'
import { Catalog, quoteTable } from './catalog.ts'
import { factsOf } from './ddl-follower.ts'
import { eventSource } from './event-source.ts'
import { schemaChange } from './schema-changes.ts'
import { selectAll } from './select-all.ts'
import { type Start, startSnapshot } from './snapshot-start.ts'
import { openSession, type SourceContext } from './source-config.ts'

/** `control` must be idle until the snapshot is released. */
export async function takeSnapshot(
  context: SourceContext,
  control: Session,
  view: SnapshotView | undefined,
): Promise<Snapshot<unknown>> {
  const resources = context.resources.use(new DisposableStack())
  const reader = resources.adopt(await openSession(context), (it) => it.connection.destroy())
  await reader.query(`SET net_write_timeout = 2147483 ${noTimeout}`)
  await reader.query('SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ')
  const start = await startSnapshot(context, control, reader, resources)
  const { position, monitor } = start
  await view?.begin(control, position)
  const described = await describeTables(context, reader, start).catch(monitor.rethrow)
  return { ...described, position, monitor, release: async () => resources.dispose() }
}

async function describeTables(
  context: SourceContext,
  reader: Session,
  { names, denied, position }: Start,
) {
  const { config, clock } = context
  const catalog = new Catalog(context, reader)
  const tables: SnapshotTable<unknown>[] = []
  const schemaChanges: ConnectRecord[] = []
  for (const name of names) {
    const description = await catalog.describe(name)
    const { columns } = description
    const source = eventSource(config, name, Math.floor(clock.now()), position)
    const override = await orderedOverride(context, reader, `${name.db}.${name.name}`)
    const available = override === undefined ? undefined : await columnsOf(reader, override)
    const selected = columns.filter((column) => available?.has(column.name.toLowerCase()) ?? true)
    const table = catalog.tableOf(name, description)
    const order = outboxOrder(context, table)
    const orderBy = order ? ` ORDER BY ${order.map(quote)}` : ''
    const select = selectAll(override ?? quoteTable(name) + orderBy, selected)
    tables.push({
      table,
      isSorted: order !== undefined,
      source,
      facts: factsOf(description),
      rows() {
        if (denied.has(name)) throw denied.get(name)
        return widenRows(streamRows(context, reader, select), selected, columns)
      },
    })
    if (!config['include.schema.changes'] || denied.has(name)) continue
    const [definition] = await reader.query(`SHOW CREATE TABLE ${quoteTable(name)}`)
    const ddl = definition?.['Create Table'] as string
    const change = { type: 'CREATE', table: name } as const
    const marked = { ...source, snapshot: 'true' }
    schemaChanges.push(schemaChange(context, marked, ddl, change, description))
  }
  reportUnusedOverrides(
    context,
    names.map(({ db, name }) => `${db}.${name}`),
  )
  return { tables, schemaChanges }
}

/**
 * Returns a table's override as a FROM item that keeps the order of its rows. MariaDB ignores the
 * ORDER BY of a subquery that has no LIMIT, so such a query gets the largest one. Other queries do
 * not, because a LIMIT makes the server copy their rows to a temporary table.
 */
async function orderedOverride({ config }: SourceContext, reader: Session, table: string) {
  const override = overrideOf(config, table)
  if (!reader.isMariaDb || !/\border\b/i.test(override ?? '')) return override
  const limited = overrideOf(config, table, `LIMIT ${2n ** 64n - 1n}`)
  return reader.query(`SELECT 1 FROM ${limited} LIMIT 0`).then(
    () => limited,
    (error) => {
      // The query has a LIMIT of its own.
      if (error.code === 'ER_PARSE_ERROR') return override
      throw error
    },
  )
}

async function columnsOf({ connection }: Session, from: string): Promise<Set<string>> {
  const options = { sql: `SELECT * FROM ${from} LIMIT 0`, rowsAsArray: true }
  const [, fields] = await connection.promise().query(options)
  return new Set(fields.map(({ name }) => name.toLowerCase()))
}
