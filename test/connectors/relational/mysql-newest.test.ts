// What the newest MySQL does differently, and what needs a replica.
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { mySqlVersions, startMySql } from '../servers/mysql.ts'
import { loggedCascadeScenarios } from './mysql-cascades.ts'
import { readAndStop } from './mysql-history.ts'
import { filterScenarios, ignoreOption, threeLevels, userOf } from './mysql-unlogged.ts'
import { replicaConfig } from './sink-scenarios.ts'
import { createMySqlDatabase, insertIds, range, readSnapshot, summarize } from './test-database.ts'

const version = mySqlVersions.newest
let primary: Awaited<ReturnType<typeof startMySql>>
let replica: typeof primary
beforeAll(async () => {
  await Promise.all([
    startMySql({ version, options: [ignoreOption] }).then((server) => (primary = server)),
    startMySql({ version, options: ['--server-id=2'] }).then((server) => (replica = server)),
  ])
})
afterAll(() => Promise.all([primary, replica].map((server) => server?.[Symbol.asyncDispose]())))

const createDatabase = () => createMySqlDatabase(primary.connection)

it('continues on a replica that has all it has read, and reports one that lags', async () => {
  await using admin = await createMySqlDatabase(replica.connection)
  const { host, port, user, password } = primary.connection
  await admin.sql(`CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${host}', SOURCE_PORT = ${port},
    SOURCE_USER = '${user}', SOURCE_PASSWORD = '${password}', SOURCE_SSL = 1, SOURCE_AUTO_POSITION = 1`)
  await using db = await createDatabase()
  const replicate = async () => {
    const [{ gtids } = {}] = await db.sql('SELECT @@gtid_executed AS gtids')
    await admin.sql(`START REPLICA; DO WAIT_FOR_EXECUTED_GTID_SET('${gtids}'); STOP REPLICA`)
  }
  const source = db.source()
  const failOver = (from = source) => {
    const moved = db.source({ 'database.port': String(replica.connection.port) })
    moved.setOffset({ server: 'cdc' }, from.offset({ server: 'cdc' }) ?? null)
    return moved
  }
  await db.sql('CREATE TABLE t (id int PRIMARY KEY)')
  await readSnapshot(source)
  for (const [id, gtid] of ['AUTOMATIC', 'AUTOMATIC:tagged', 'AUTOMATIC'].entries()) {
    await db.sql(`SET gtid_next = '${gtid}'; ${insertIds('t', [id])}`)
    await replicate()
    expect(await readAndStop(failOver(), 1)).toEqual([`c${id}`])
    expect(await readAndStop(source, 1)).toEqual([`c${id}`])
  }

  // The offset precedes a row that only a repeated snapshot has sent.
  const repeating = db.source({ 'snapshot.mode': 'always' })
  repeating.setOffset({ server: 'cdc' }, source.offset({ server: 'cdc' }) ?? null)
  await db.sql(insertIds('t', [3]))
  expect(summarize(await readSnapshot(repeating))).toContain('r3')
  await repeating.stop()
  await expect(failOver(repeating).read(1)).rejects.toThrow('lacks the captured transaction')
  await replicate()
  expect(await readAndStop(failOver(repeating), 1)).toEqual(['c3'])
  expect(await readAndStop(source, 1)).toEqual(['c3'])

  // The offset lies inside a transaction that the replica lacks.
  await db.sql(insertIds('t', range(5000, 100)))
  await readAndStop(source, 1)
  expect(source.offset({ server: 'cdc' })).toHaveProperty('changes')
  await admin.sql(insertIds(`${db.name}.t`, [9]))
  await expect(failOver().read(1)).rejects.toThrow('lacks the captured transaction')
})

it('copies a table with the sink, and polls it', async () => {
  await using db = await createDatabase()
  await using copy = await createDatabase()
  await db.sql(`CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, at datetime(6), doc json);
    INSERT INTO t (at, doc) VALUES ('2024-02-29 12:34:56.789012', '[1]')`)
  const [source, sink] = [db.source(), copy.sink(replicaConfig)]
  await sink.put(await readSnapshot(source))
  await db.sql(`INSERT INTO t (doc) VALUES ('{}'); UPDATE t SET doc = '2' WHERE id = 1`)
  await sink.put(await source.read(2))
  expect(await copy.sql('TABLE replica')).toEqual(await db.sql('TABLE t'))
  expect(await db.jdbcSource({ mode: 'incrementing' }).read(2)).toHaveLength(2)
})

describe('with foreign keys', () => {
  loggedCascadeScenarios(createDatabase)

  it('needs no access to the tables above a captured one', async () => {
    await using db = await createDatabase()
    await db.sql(threeLevels)
    const source = db.source({ ...(await userOf(db, 't')), 'table.include.list': `${db.name}.t` })
    await readSnapshot(source)
    await db.sql('DELETE FROM top WHERE id = 1')
    expect(summarize(await source.read(2))).toEqual(['d1', '-1'])
  })
})

filterScenarios(createDatabase)
