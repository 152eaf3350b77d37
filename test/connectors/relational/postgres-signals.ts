import type { ConnectRecord } from '@naru/connect-api'
import { expect, it } from 'vitest'
import { isExtended } from '../../support/run-length.ts'
import { ConnectCluster } from '../connect-cluster.ts'
import { type SignalDialect, withSignals } from './signal-scenarios.ts'
import { eventOf, insertIds, range, summarize, type TestDatabase } from './test-database.ts'

export const postgresSignalDialect: SignalDialect = {
  config: { 'publication.autocreate.mode': 'filtered' },
  keys: [
    ['text COLLATE pg_c_utf8', ["'a'", "'B'", "'a''\\'", "'é'", "''"]],
    ['bigint', ['9007199254740992', '9007199254740993', '10']],
    [
      'timestamptz',
      ["'2024-01-01 00:00:00.000001Z'", "'2024-01-01 00:00:00.000002Z'", "'infinity'"],
    ],
    ['bytea', ["'\\x00'", "'\\xff'"]],
    ['float8', ['0.1', '0.10000000000000002']],
  ],
}

export function postgresSignals(createDatabase: () => Promise<TestDatabase>): void {
  it('publishes a new table, and waits for a transaction that wrote it before', async () => {
    await using db = await createDatabase()
    const { source, execute, complete, logs } = await withSignals(
      db,
      '',
      postgresSignalDialect.config,
    )
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY) PARTITION BY HASH (id);
      CREATE TABLE p0 PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 0);
      CREATE TABLE p1 PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 1);
      ${insertIds('t', range(4))}`)
    const early = await db.session()
    // The update writes both partitions. The source would not wait to read one that is untouched.
    await early(`BEGIN; UPDATE t SET id = id; ${insertIds('t', [5])}`)
    await execute('t')
    while (!logs.some(({ event }) => event === 'incremental-snapshot-started')) await source.next()
    await db.sql(insertIds('t', [6]))
    expect(summarize(await source.read(1))).toEqual(['c6'])
    await early('COMMIT')
    const ids = (await complete()).map((record) => eventOf(record).after?.['id'])
    expect([...new Set(ids)].sort()).toEqual(range(6))
  })

  it('pauses across a restart, resumes and stops by signals from a topic', async () => {
    await using db = await createDatabase()
    const { source, complete } = await withSignals(
      db,
      `CREATE TABLE t (id int PRIMARY KEY); ${insertIds('t', range(5))}`,
      {
        'signal.enabled.channels': 'kafka',
        'signal.poll.interval.ms': '1',
      },
    )
    const send = (type: string, data = {}, key = 'cdc') =>
      source.produce('cdc-signal', key, JSON.stringify({ type, data }))
    const request = { 'data-collections': [`${db.dialect.namespace}.t`], type: 'INCREMENTAL' }
    const marker = async (id: number) => {
      await db.sql(insertIds('t', [id]))
      return summarize(await source.read(1))
    }
    send('execute-snapshot', request)
    send('stop-snapshot', {}, 'another-connector')
    expect(summarize(await source.read(1))).toEqual(['r1', 'r2'])
    send('pause-snapshot')
    const isPaused = () =>
      String(source.offset({ server: 'cdc' })?.['snapshot_requests']).includes('true')
    const chunks: ConnectRecord[] = []
    for (; !isPaused(); await source.commit())
      chunks.push(...((await source.next())?.records ?? []))
    await source.stop()
    expect([await marker(10), await marker(11)]).toEqual([['c10'], ['c11']])
    send('resume-snapshot')
    expect(summarize([...chunks, ...(await complete())])).toEqual(['r3', 'r4', 'r5'])
    send('execute-snapshot', request)
    send('stop-snapshot', request)
    expect(await complete()).toEqual([])
  })

  it('completes an incremental snapshot exactly once while its worker is killed', async () => {
    await using db = await createDatabase()
    const size = isExtended ? 20_000 : 2000
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY); ${insertIds('t', range(size))}`)
    const settings = { 'exactly.once.source.support': 'enabled' }
    await using cluster = await ConnectCluster.start({ settings })
    const config = {
      ...db.dialect.sourceConfig,
      'connector.class': 'PostgresSource',
      'snapshot.mode': 'no_data',
      'signal.enabled.channels': 'kafka',
      'signal.poll.interval.ms': '100',
      'value.converter.schemas.enable': 'false',
    }
    const putWithChunks = (count: number) =>
      cluster.put('cdc', {
        ...config,
        'incremental.snapshot.chunk.size': `${Math.ceil(size / count)}`,
      })
    // Small chunks make the snapshot outlast the kill. Large ones then shorten the rest.
    await putWithChunks(2000)
    await cluster.client.admin.createTopic('cdc-signal', { partitions: 3 })
    const signal = { type: 'execute-snapshot', data: { 'data-collections': ['public.t'] } }
    const record = { topic: 'cdc-signal', key: 'cdc', value: JSON.stringify(signal) }
    await cluster.client.producer().sendAll([record])
    await cluster.waitForValues(db.topic('t'), 1)
    await cluster.worker.terminate('SIGKILL')
    expect((await cluster.records(db.topic('t'))).length).toBeLessThan(size)
    await cluster.startWorker()
    await putWithChunks(20)
    const values = await cluster.waitForValues(db.topic('t'), size)
    expect(values.map((value) => JSON.parse(value).after.id)).toEqual(range(size))
  })
}
