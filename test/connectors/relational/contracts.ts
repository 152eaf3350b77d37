/** The fault contract, for a source and a sink on the same kind of server. */
import { it } from 'vitest'
import { checkSinkContract, checkSourceContract, type Restartable } from '../contract.ts'
import { insertIds, type TestDatabase } from './test-database.ts'

export function faultContracts(
  sourceClass: string,
  createDatabase: () => Promise<TestDatabase>,
  server: () => Restartable,
): void {
  // Discards the broken connection.
  const reconnect = (db: TestDatabase) => () => db.sql('SELECT 1').catch(() => {})

  it.concurrent('source delivers every row exactly once through crashes', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (id int PRIMARY KEY)')
    await checkSourceContract({
      config: { ...db.dialect.sourceConfig, 'connector.class': sourceClass },
      guarantee: 'exactly-once',
      topic: db.topic('t'),
      write: async (ids) => void (await db.sql(insertIds('t', ids))),
      idOf: (event) => event.after.id,
      server: server(),
      reconnect: reconnect(db),
    })
  })

  it.concurrent('JDBC source delivers every row exactly once through crashes', async () => {
    await using db = await createDatabase()
    await db.sql('CREATE TABLE t (position serial, id int)')
    await checkSourceContract({
      config: {
        ...db.dialect.sinkConfig,
        'connector.class': 'io.confluent.connect.jdbc.JdbcSourceConnector',
        mode: 'incrementing',
        'poll.interval.ms': '100',
      },
      guarantee: 'exactly-once',
      topic: 't',
      write: async (ids) => void (await db.sql(insertIds('t', ids))),
      idOf: (row) => row.id,
      server: server(),
      reconnect: reconnect(db),
    })
  })

  it.concurrent('sink writes every record through crashes', async () => {
    await using db = await createDatabase()
    await checkSinkContract({
      config: {
        ...db.dialect.sinkConfig,
        'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector',
        'tasks.max': '2',
        'insert.mode': 'upsert',
        'pk.mode': 'record_key',
        'auto.create': 'true',
      },
      guarantee: 'exactly-once',
      read: async () => (await db.sql('SELECT id FROM contract')).map(({ id }) => Number(id)),
      server: server(),
      reconnect: reconnect(db),
    })
  })
}
