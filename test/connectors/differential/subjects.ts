import { startMongoDb } from '../servers/mongodb.ts'
import { startMySql } from '../servers/mysql.ts'
import { startPostgres } from '../servers/postgres.ts'
import { startIceberg } from './iceberg.ts'
import { mongodbSubject } from './mongodb.ts'
import { mysqlSource, mysqlStore } from './mysql.ts'
import { PooledStore } from './pooled-store.ts'
import { type Publication, postgresSource, postgresStore } from './postgres.ts'
import { settingsOf } from './settings.ts'
import type { SqlStore } from './sql-store.ts'
import { sqlSubject } from './sql-subject.ts'
import type { Subject } from './subject.ts'

const sqlTargets = ['postgres', 'mysql', 'iceberg']

/** For each kind of source, the kinds of targets. */
export const targetsBySource: Readonly<Record<string, readonly string[]>> = {
  postgres: sqlTargets,
  mysql: sqlTargets,
  mongodb: ['mongodb'],
}

/** Starts each server when it is first needed. Each subject gets new databases. */
export class Servers implements AsyncDisposable {
  readonly #starting = new Set<Promise<AsyncDisposable>>()
  readonly #postgres = this.#once(startPostgres)
  readonly #mysql = this.#once(startMySql)
  readonly #mongodb = this.#once(startMongoDb)
  readonly #iceberg = this.#once(startIceberg)

  /** @param seed One of the round that the subject is for. */
  async createSubject(
    source: string,
    seed: number,
    targets = targetsBySource[source] ?? [],
  ): Promise<Subject> {
    if (source === 'mongodb') return mongodbSubject(await this.#mongodb())
    const settings = settingsOf(seed)
    const createTarget = async (name: string) => {
      if (name === 'iceberg') return (await this.#iceberg()).createStore()
      const isPooled = name === 'postgres' && source === settings.pooledSource
      return isPooled ? PooledStore.create(await this.#postgres()) : this.createSqlStore(name)
    }
    const [database, stores] = await Promise.all([
      this.createSqlStore(source, settings),
      Promise.all(targets.map(createTarget)),
    ])
    return sqlSubject(source === 'postgres' ? postgresSource : mysqlSource, database, stores)
  }

  async createSqlStore(name: string, asSource?: Publication): Promise<SqlStore> {
    if (name === 'postgres') return postgresStore(await this.#postgres(), asSource)
    return mysqlStore(await this.#mysql())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const result of await Promise.allSettled(this.#starting))
      if (result.status === 'fulfilled') await result.value[Symbol.asyncDispose]()
  }

  #once<Server extends AsyncDisposable>(start: () => Promise<Server>): () => Promise<Server> {
    let server: Promise<Server> | undefined
    return () => {
      server ??= start()
      this.#starting.add(server)
      return server
    }
  }
}
