/** The values for which Debezium's default types have no room. */
import type { ConnectRecord, SourceConnector } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { systemClock } from '@naru/platform'
import { expect, it } from 'vitest'
import { record, replicaConfig, upsert } from './sink-scenarios.ts'
import { eventOf, readSnapshot, type TestDatabase } from './test-database.ts'

const rowsOf = (records: readonly ConnectRecord[]) => records.map((it) => eventOf(it).after)

export function valueScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('copies intervals, offsets and bit strings unchanged at the defaults', async () => {
    await using db = await createDatabase()
    const insert = (id: number) => `INSERT INTO t VALUES
      (${id}, '1 month', '{"1 day",-1 year}', '12:00:00.000001+05:30', '0010'),
      (${id + 1}, 'infinity', '{}', '24:00:00+00', ''),
      (${id + 2}, '-2562047788:00:54.775807', NULL, '01:00-08', '1')`
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY, term interval, terms interval[], at timetz,
      bits varbit); ${insert(1)}`)
    const source = db.source({ 'table.include.list': 'public.t' })
    const snapshot = await readSnapshot(source)
    await db.sql(insert(11))
    await db.sink(replicaConfig).put([...snapshot, ...(await source.read(3))])
    const select = (name: string) => db.sql(`SELECT t::text FROM ${name} t ORDER BY id`)
    expect(await select('replica')).toEqual(await select('t'))
  })

  it('keeps the microseconds of an existing topic, and rejects months and days', async () => {
    await using db = await createDatabase()
    await db.sql(
      "CREATE TABLE t (id int PRIMARY KEY, term interval); INSERT INTO t VALUES (1, '1 day')",
    )
    const before = db.source({ 'interval.handling.mode': 'numeric' })
    expect(rowsOf(await readSnapshot(before))).toEqual([{ id: 1, term: 86_400_000_000n }])
    await before.stop()
    const source = db.source({}, { tolerance: 'all' })
    for (const partition of [{ server: 'cdc' }, { server: 'cdc', table: 'public.t' }])
      source.setOffset(partition, before.offset(partition) ?? null)
    await db.sql("INSERT INTO t VALUES (2, '1 day'), (3, '1 month'), (4, '25 hours')")
    expect(rowsOf(await source.read(1))).toEqual([{ id: 4, term: 90_000_000_000n }])
    expect(source.errors.map(({ message }) => message.split(' ').at(-1))).toEqual(['P1D', 'P1M'])

    // A verification must expect the same type.
    await db.sql('DELETE FROM t WHERE id < 4')
    await using resources = new AsyncDisposableStack()
    const { keys, openTables } = db.dialect.connectors.find(
      ({ type }) => type === 'source',
    ) as SourceConnector
    const { config } = parseConfig(keys, db.dialect.sourceConfig)
    const { signal } = new AbortController()
    const partition = { table: 'public.t', server: 'cdc' }
    const tables = await openTables!({ config, resources, signal, clock: systemClock } as never, [
      { partition, offset: source.offset(partition) ?? null },
    ])
    const rows = (await Array.fromAsync((await tables.open('public.t')).scan())).flat()
    expect(rowsOf(rows.map((row) => row.record))).toEqual([{ id: 4, term: 90_000_000_000n }])
  })

  it.each([
    ['oid', -1, 1],
    ['interval year', 'P1Y1M', 'P12M'],
    ['interval day', 'P0Y0M1DT1H0M0S', 'P0Y1M1DT0H0M0S'],
    ['interval day to minute', '25:00:01.000000', '25:01:00.000000'],
  ])('does not let a column of type %s change %s', async (type, changed, kept) => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE test (id int PRIMARY KEY, v ${type})`)
    const sink = db.sink({ ...upsert, 'auto.evolve': 'false' }, { tolerance: 'all' })
    await sink.put([record(1, { v: changed }), record(2, { v: kept })])
    expect(await db.sql('SELECT id FROM test')).toEqual([{ id: 2 }])
  })
}
