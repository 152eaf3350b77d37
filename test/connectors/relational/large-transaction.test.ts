/** A backfill: one transaction that updates a whole table, with the configs of DATABASE-COPY.md. */
import { expect, it, vi } from 'vitest'
import { memory } from '../../support/process-memory.ts'
import { isExtended } from '../../support/run-length.ts'
import { ConnectCluster, throwIfFailed } from '../connect-cluster.ts'
import { startPostgres } from '../servers/postgres.ts'
import { createManagedDatabase } from './test-database.ts'

const rows = isExtended ? 1_000_000 : 20_000
const timeout = isExtended ? 3_000_000 : 300_000
/** The events of a million rows are several gigabytes of JSON. */
const limits = { heapMiB: 256, residentMiB: 768 }

it(`copies an update of ${rows} rows in bounded memory, across a crash of the worker`, {
  timeout,
}, async ({ annotate }) => {
  await using server = await startPostgres()
  await using source = await createManagedDatabase(server.connection)
  await using target = await createManagedDatabase(server.connection)
  for (const database of [source, target]) {
    await database.sql(`CREATE TABLE t (id int PRIMARY KEY, n int, note text);
      INSERT INTO t SELECT id, 0, md5(id::text) FROM generate_series(1, ${rows}) id`)
  }
  await using cluster = await ConnectCluster.start({
    workers: 0,
    settings: { 'session.timeout.ms': '10s' },
  })
  const startWorker = () =>
    cluster.startWorker({ NODE_OPTIONS: `--max-old-space-size=${limits.heapMiB}` })
  const first = await startWorker()
  const topic = source.topic('t')
  await cluster.client.admin.createTopic(topic)
  await cluster.put('source', {
    ...source.dialect.sourceConfig,
    'connector.class': 'PostgresSource',
    'snapshot.mode': 'no_data',
    'replica.identity.autoset.values': '.*:FULL',
    'producer.override.compression.type': 'zstd',
  })
  await cluster.put('copy', {
    ...target.dialect.sinkConfig,
    'connector.class': 'PostgresSink',
    topics: topic,
    'table.name.format': 't',
    'insert.mode': 'upsert',
    'delete.enabled': 'true',
  })
  const until = (interval: number, isDone: () => Promise<boolean>) =>
    vi.waitUntil(
      async () => {
        for (const name of ['source', 'copy']) throwIfFailed(await cluster.tasks(name))
        return isDone()
      },
      { timeout, interval },
    )
  const sourceOffset = async (): Promise<{ changes?: number } | undefined> => {
    const { offsets } = (await cluster.call('GET /connectors/source/offsets')).body
    return offsets.find((it: { offset: { lsn?: number } }) => it.offset.lsn)?.offset
  }
  const written = async () => Number((await cluster.client.offsets(topic, 'latest')).get(0))
  await until(100, async () => (await sourceOffset()) !== undefined)

  await source.sql('UPDATE t SET n = id')
  let committed = 0
  await until(isExtended ? 500 : 20, async () => {
    committed = (await sourceOffset())?.changes ?? 0
    // A fast machine can get through the short form between two commits.
    return committed >= rows / 3 || (await written()) >= rows
  })
  const peaks = [(await memory(first.pid)).peakMb]
  await first.terminate('SIGKILL')
  if (isExtended) expect(await written()).toBeLessThan(rows)

  const second = await startWorker()
  await until(
    500,
    async () => (await target.sql(`SELECT FROM t WHERE id = ${rows} AND n > 0`)).length > 0,
  )
  peaks.push((await memory(second.pid)).peakMb)
  await annotate(`${await written()} records, ${committed} before the crash, peaks of ${peaks} MiB`)
  const digest = "SELECT md5(string_agg(t::text, '' ORDER BY id)) FROM t"
  expect(await target.sql(digest)).toEqual(await source.sql(digest))
  expect(await written()).toBeLessThanOrEqual(2 * rows - committed)
  expect(Math.max(...peaks)).toBeLessThan(limits.residentMiB)
})
