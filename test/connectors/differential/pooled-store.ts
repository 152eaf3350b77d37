/** A PostgreSQL target whose sinks share PgBouncer, in transaction mode, with an application. */
import pg from 'pg'
import type { Settings } from '../connect-cluster.ts'
import { startPgBouncer } from '../servers/pgbouncer.ts'
import { type PostgresServer, postgresStore, storeDialect } from './postgres.ts'
import { SqlStore } from './sql-store.ts'

/** The copies belong in the first schema, and the second has the types of extensions. */
const schemas = 'copies,public'

/** PgBouncer itself sets these for each client. */
const pooledSettings = [
  'application_name',
  'client_encoding',
  'DateStyle',
  'standard_conforming_strings',
  'TimeZone',
]

type Pool = Awaited<ReturnType<typeof startPgBouncer>>

/** The fuzzer's own reads do not pass through the pool. */
export class PooledStore extends SqlStore {
  readonly #pool: Pool
  readonly #application: pg.Client

  private constructor({ name, database }: SqlStore, pool: Pool, application: pg.Client) {
    super(name, database, storeDialect)
    this.#pool = pool
    this.#application = application
  }

  static async create(server: PostgresServer): Promise<PooledStore> {
    const store = await postgresStore(server)
    const { database } = store
    database.setUp += `; SET search_path = ${schemas}`
    await database.sql(`CREATE SCHEMA copies; ${database.setUp}`)
    const user = database.dialect.sinkConfig['connection.user'] as string
    // A sink's next transaction gets another session, which is often a new one.
    const settings = { server_round_robin: 1, server_lifetime: 5 }
    const pool = await startPgBouncer({ ...server.connection, user }, settings)
    const application = new pg.Client({ ...pool.connection, database: database.name })
    await application.connect()
    return new PooledStore(store, pool, application)
  }

  override sinkConfig(): Settings {
    const { host, port } = this.#pool.connection
    const url = `jdbc:postgresql://${host}:${port}/${this.database.name}?currentSchema=${schemas}`
    return { ...super.sinkConfig(), 'connection.url': url }
  }

  /** Rejects if a sink has left a table in the application's schema, or a setting in the pool. */
  async checkNeighbors(): Promise<void> {
    const query = `SELECT 'the table public.' || tablename AS trace FROM pg_tables
      WHERE schemaname = 'public' UNION ALL SELECT 'the setting ' || name || '=' || setting
      FROM pg_settings WHERE source = 'session' AND name <> ALL ($1)`
    const { rows } = await this.#application.query(query, [pooledSettings])
    if (rows.length > 0)
      throw new Error(`Behind PgBouncer, a sink has left ${rows.map((it) => it.trace).join(', ')}`)
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.#application.end()
    await this.#pool[Symbol.asyncDispose]()
    await super[Symbol.asyncDispose]()
  }
}
