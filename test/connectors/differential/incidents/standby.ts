/** A PostgreSQL primary, and an asynchronous standby that can synchronize its slots. */
import pg from 'pg'
import { eventually } from '../../../support/eventually.ts'
import { startPostgres } from '../../servers/postgres.ts'
import type { Server } from '../../servers/server.ts'

type Connection = Awaited<ReturnType<typeof startPostgres>>['connection']

async function query(connection: Connection, text: string): Promise<Record<string, string>[]> {
  const client = new pg.Client({ ...connection, database: 'postgres' }).on('error', () => {})
  await client.connect()
  try {
    return (await client.query(text)).rows
  } finally {
    await client.end()
  }
}

/** One of the two servers. */
export class Node {
  readonly server: Server
  readonly connection: Connection

  constructor(server: Server & { readonly connection: Connection }) {
    this.server = server
    this.connection = server.connection
  }

  /** Runs a statement as the superuser, and returns the first value. */
  async ask(text: string): Promise<string | undefined> {
    return Object.values((await query(this.connection, text))[0] ?? {})[0]
  }

  async endOfLog(): Promise<string> {
    return (await this.ask('SELECT pg_current_wal_lsn()')) as string
  }

  async waitUntil(condition: string): Promise<void> {
    await eventually(condition, async () => (await this.ask(`SELECT ${condition}`)) || undefined)
  }

  /** Lengthens the log by a message that no source sends. */
  async pad(bytes: number): Promise<void> {
    await this.ask(`SELECT pg_logical_emit_message(true, 'padding', repeat('x', ${bytes}), true)`)
  }
}

/** Both servers end with `resources`. */
export async function startPair(
  resources: AsyncDisposableStack,
): Promise<{ primary: Node; standby: Node }> {
  const settings = ['max_wal_senders=30', 'hot_standby_feedback=on']
  const primary = resources.use(await startPostgres({ settings }))
  const origin = Object.entries({ ...primary.connection, dbname: 'postgres' })
  const conninfo = origin.map((entry) => entry.join('=')).join(' ')
  const flags = '-D data -R -C -S standby -c fast -N --no-manifest'.split(' ')
  const copy = (bin: string) => [[`${bin}/pg_basebackup`, ...flags, '-d', conninfo]]
  const standby = resources.use(await startPostgres({ settings, copy }))
  return { primary: new Node(primary), standby: new Node(standby) }
}
