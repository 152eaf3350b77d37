/** An empty database for one test, with the same interface for PostgreSQL and MySQL. */
import type { ConnectRecord, SinkConnector, SourceConnector } from '@naru/connect-api'
import { type DriverOptions, SinkDriver, SourceDriver } from '@naru/connect-api/testing'
import { connectors as mysqlConnectors } from '@naru/connector-mysql'
import { connectors as postgresConnectors } from '@naru/connector-postgres'
import type { Value } from '@naru/data'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { startMySql } from '../servers/mysql.ts'
import type { startPostgres } from '../servers/postgres.ts'

export type Config = Readonly<Record<string, string>>
export type Struct = Record<string, Value>
/** Runs statements, and returns the rows of a single query. */
export type Sql = (text: string) => Promise<Struct[]>

interface Dialect {
  readonly connectors: readonly { readonly type: string }[]
  /** What qualifies the tables in filters and topics. */
  readonly namespace: string
  readonly sourceConfig: Config
  readonly sinkConfig: Config
  connect(): Promise<{ sql: Sql; end(): Promise<void> }>
}

export class TestDatabase implements AsyncDisposable {
  readonly #resources = new AsyncDisposableStack()
  readonly name: string
  readonly dialect: Dialect
  /** A statement that every new connection runs first. */
  setUp: string | undefined
  #session: Promise<Sql> | undefined

  constructor(name: string, dialect: Dialect) {
    this.name = name
    this.dialect = dialect
  }

  /** Reconnects after an error, such as a server restart. */
  readonly sql: Sql = async (text) => {
    try {
      this.#session ??= this.session()
      return await (await this.#session)(text)
    } catch (error) {
      this.#session = undefined
      throw error
    }
  }

  /** Another connection, for concurrent transactions. */
  async session(): Promise<Sql> {
    const { sql, end } = await this.dialect.connect()
    this.#resources.defer(() => end().catch(() => {}))
    if (this.setUp !== undefined) await sql(this.setUp)
    return sql
  }

  topic(table: string): string {
    return `cdc.${this.dialect.namespace}.${table}`
  }

  source(config: Config = {}, options?: DriverOptions): SourceDriver {
    const connector = this.dialect.connectors.find(
      ({ type }) => type === 'source',
    ) as SourceConnector
    return this.#resources.use(
      new SourceDriver(connector, { ...this.dialect.sourceConfig, ...config }, options),
    )
  }

  jdbcSource(config: Config, options?: DriverOptions): SourceDriver {
    const connector = this.dialect.connectors.findLast(({ type }) => type === 'source')
    const defaults = { ...this.dialect.sinkConfig, 'poll.interval.ms': '20' }
    return this.#resources.use(
      new SourceDriver(connector as SourceConnector, { ...defaults, ...config }, options),
    )
  }

  sink(config: Config = {}, options?: DriverOptions): SinkDriver {
    const connector = this.dialect.connectors.find(({ type }) => type === 'sink') as SinkConnector
    return this.#resources.use(
      new SinkDriver(connector, { ...this.dialect.sinkConfig, ...config }, options),
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync()
  }
}

type Connection = Awaited<ReturnType<typeof startPostgres | typeof startMySql>>['connection']

let databases = 0

function configsOf(
  scheme: string,
  { host, port, user, password }: Connection,
  name: string,
  own: Config,
) {
  return {
    sourceConfig: {
      'database.hostname': host,
      'database.port': String(port),
      'database.user': user,
      'database.password': password,
      'topic.prefix': 'cdc',
      ...own,
    },
    sinkConfig: {
      'connection.url': `jdbc:${scheme}://${host}:${port}/${name}`,
      'connection.user': user,
      'connection.password': password,
    },
  }
}

export async function createPostgresDatabase(
  connection: Connection,
  options = '',
  // Several scenarios have tables without a key.
  publicationMode = 'all_tables',
): Promise<TestDatabase> {
  const name = `test${++databases}`
  const connect = async (database = name) => {
    const client = new pg.Client({ ...connection, database }).on('error', () => {})
    await client.connect()
    return { sql: async (text: string) => (await client.query(text)).rows, end: () => client.end() }
  }
  const admin = await connect('postgres')
  await admin.sql(`CREATE DATABASE ${name} STRATEGY file_copy ${options}`).finally(admin.end)
  const configs = configsOf('postgresql', connection, name, {
    'database.dbname': name,
    'slot.name': name,
    'publication.autocreate.mode': publicationMode,
  })
  return new TestDatabase(name, {
    connectors: postgresConnectors,
    namespace: 'public',
    ...configs,
    connect,
  })
}

/** Like that of a managed service: the user owns the database, but is no superuser. */
export async function createManagedDatabase(superuser: Connection): Promise<TestDatabase> {
  const user = `owner${++databases}`
  const admin = new pg.Client({ ...superuser, database: 'postgres' })
  await admin.connect()
  const create = `CREATE ROLE ${user} LOGIN REPLICATION CREATEDB PASSWORD '${superuser.password}'`
  await admin.query(create).finally(() => admin.end())
  return createPostgresDatabase({ ...superuser, user }, '', '')
}

export async function createMySqlDatabase(
  connection: Connection,
  scheme: 'mysql' | 'mariadb' = 'mysql',
): Promise<TestDatabase> {
  const id = ++databases
  const name = `test${id}`
  const connect = async (database = name) => {
    const options = {
      multipleStatements: true,
      dateStrings: true,
      ...(scheme === 'mysql' && { ssl: { rejectUnauthorized: false } }),
    }
    const client = await mysql.createConnection({ ...connection, ...options, database })
    client.on('error', () => {})
    return {
      sql: async (text: string) => (await client.query(text))[0] as Struct[],
      end: () => client.end(),
    }
  }
  const admin = await connect('mysql')
  await admin.sql(`CREATE DATABASE ${name}`).finally(admin.end)
  const own = { 'database.include.list': name, 'database.server.id': String(1000 + id) }
  const configs = configsOf(scheme, connection, name, own)
  return new TestDatabase(name, {
    connectors: mysqlConnectors.filter(({ name }) => scheme === 'mysql' || name !== 'MySqlSource'),
    namespace: name,
    ...configs,
    connect,
  })
}

export interface ChangeEvent {
  readonly op: string
  readonly before: Struct | null
  readonly after: Struct | null
  readonly source: Struct
}

export const eventOf = (record: ConnectRecord | undefined) =>
  record?.value.value as unknown as ChangeEvent

/** As in `c1` for the creation of the row with id 1, and `-1` for its tombstone. */
export function summarize(records: readonly ConnectRecord[]): string[] {
  return records.map(
    (record) => `${eventOf(record)?.op ?? '-'}${(record.key.value as Struct | null)?.['id'] ?? ''}`,
  )
}

/** Reads until the snapshot, if any, is complete and committed. Returns its records. */
export async function readSnapshot(source: SourceDriver): Promise<ConnectRecord[]> {
  const records: ConnectRecord[] = []
  for (;;) {
    const batch = await source.next()
    records.push(...(batch?.records ?? []))
    const offset = batch?.offsets?.[0]?.offset
    if (batch === undefined || (offset && !offset['snapshot'])) return records
  }
}

export function insertIds(table: string, ids: readonly number[]): string {
  return `INSERT INTO ${table} (id) VALUES ${ids.map((id) => `(${id})`).join(', ')}`
}

export const range = (length: number, first = 1) =>
  Array.from({ length }, (_, index) => first + index)
