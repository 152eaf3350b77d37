/** The source's offset meets another server: a promoted standby, or a restored copy. */
import type { SourcePosition } from '@naru/connect-api'
import type { SourceDriver } from '@naru/connect-api/testing'
import pg from 'pg'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { startPostgres } from '../servers/postgres.ts'
import {
  type Config,
  createPostgresDatabase,
  insertIds,
  readSnapshot,
  summarize,
  type TestDatabase,
} from './test-database.ts'

type Postgres = Awaited<ReturnType<typeof startPostgres>>

const partition = { server: 'cdc' }
const filler = (rows: number) =>
  `INSERT INTO other SELECT repeat('x', 100) FROM generate_series(1, ${rows})`
const config = { 'table.include.list': 'public.t', 'publication.autocreate.mode': '' }

let primary: Postgres
let db: TestDatabase
/** The servers that have the primary's files as of row 1, and then write their own rows. */
const forks = new Map<string, Postgres>()
/** The offsets after WAL of another table only, a snapshot with row 2, and row 2's commit. */
const offsets = new Map<string, SourcePosition>()

async function sql({ connection }: Postgres, text: string) {
  const client = new pg.Client({ ...connection, database: db.name })
  await client.connect()
  return (await client.query(text).finally(() => client.end())).rows
}

async function readPast(source: SourceDriver, name: string): Promise<void> {
  const [{ lsn }] = await sql(primary, "SELECT pg_current_wal_flush_lsn() - '0/0' AS lsn")
  while (Number(source.offset(partition)?.['lsn']) < Number(lsn)) {
    await source.next()
    await source.commit()
  }
  offsets.set(name, source.offset(partition) as SourcePosition)
}

beforeAll(async () => {
  primary = await startPostgres()
  db = await createPostgresDatabase(primary.connection)
  await db.sql('CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE other (s text)')
  const source = db.source(config)
  await readSnapshot(source)
  await db.sql(insertIds('t', [1]))
  await source.read(1)
  await source.stop()
  await primary.kill()
  const copy = ['cp', '-a', `${primary.directory}/data`, 'data']
  const [standby, restored] = await Promise.all([
    startPostgres({ copy: () => [copy, ['touch', 'data/standby.signal']] }),
    startPostgres({ copy: () => [copy] }),
  ])
  forks.set('a promoted standby', standby).set('a copy of the files', restored)
  await sql(standby, 'SELECT pg_promote()')
  await primary.start()

  await sql(primary, filler(2000))
  await readPast(source, 'idle')
  await source.stop()
  await sql(primary, insertIds('t', [2]))
  await using again = sourceOn(primary, offsets.get('idle'), { 'snapshot.mode': 'always' })
  await readSnapshot(again)
  await again.commit()
  offsets.set('snapshot', again.offset(partition) as SourcePosition)
  await again.stop()
  await readPast(source, 'ahead')
  await source.stop()
  for (const fork of forks.values()) {
    for (const text of [insertIds('t', [10]), filler(6000), insertIds('t', [11])])
      await sql(fork, text)
  }
})

afterAll(async () => {
  await db?.[Symbol.asyncDispose]()
  for (const server of [primary, ...forks.values()]) await server?.[Symbol.asyncDispose]()
})

function sourceOn({ connection }: Postgres, offset: SourcePosition | undefined, own: Config = {}) {
  const source = db.source({ ...config, 'database.port': String(connection.port), ...own })
  source.setOffset(partition, offset ?? null)
  return source
}

const kinds = ['a promoted standby', 'a copy of the files']

it.each([
  ['a promoted standby', 'is on timeline 2, which lacks the transactions from'],
  ['a copy of the files', 'whose log lacks the delivered transaction at'],
])('reports the gap on %s that lacks a delivered row', async (kind, reason) => {
  await using source = sourceOn(forks.get(kind) as Postgres, offsets.get('ahead'))
  await expect(source.read(1)).rejects.toMatchObject({
    name: 'ConnectError',
    message: expect.stringContaining(reason),
  })
})

it('reports the gap on a promoted standby that lacks a row of a repeated snapshot', async () => {
  await using source = sourceOn(
    forks.get('a promoted standby') as Postgres,
    offsets.get('snapshot'),
  )
  await expect(source.read(1)).rejects.toThrow(/lacks the transactions from .* to the snapshot at/)
})

it.each(kinds)('skips nothing on %s that lacks only WAL of other tables', async (kind) => {
  await using source = sourceOn(forks.get(kind) as Postgres, offsets.get('idle'))
  expect(summarize(await source.read(2))).toEqual(['c10', 'c11'])
})

it('takes a new snapshot after such a gap with snapshot.mode=when_needed', async () => {
  const standby = forks.get('a promoted standby') as Postgres
  await using source = sourceOn(standby, offsets.get('ahead'), { 'snapshot.mode': 'when_needed' })
  expect(summarize(await readSnapshot(source))).toEqual(['r1', 'r10', 'r11'])
})

it('continues from an offset without a history, and gives it one', async () => {
  await sql(primary, insertIds('t', [3]))
  await using source = sourceOn(primary, { lsn: offsets.get('ahead')?.['lsn'] as number })
  expect(summarize(await source.read(1))).toEqual(['c3'])
  await readPast(source, 'last')
  const [{ id }] = await sql(primary, 'SELECT system_identifier AS id FROM pg_control_system()')
  expect(offsets.get('last')).toMatchObject({ system_id: id, timeline: 1 })
})

it('finds its last transaction after a crash that has set the slot back', async () => {
  await sql(primary, `SELECT pg_copy_logical_replication_slot('${db.name}', 'behind')`)
  await using source = sourceOn(primary, offsets.get('last'))
  await sql(primary, insertIds('t', [4]))
  await source.read(1)
  await readPast(source, 'last')
  await source.stop()
  await primary.restart()
  await sql(primary, insertIds('t', [5]))
  await using next = sourceOn(primary, offsets.get('last'), { 'slot.name': 'behind' })
  expect(summarize(await next.read(1))).toEqual(['c5'])
})
