// SQL servers and Streams applications continue what earlier releases have left on a broker.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { crc32 } from 'node:zlib'
import { silentLogger as logger } from '@naru/base'
import { type Client, connect } from '@naru/client'
import { serviceFlagsOf } from '@naru/runtime/v8-flags'
import { startService } from '@naru/service-kit'
import { sqlServer } from '@naru/sql'
import * as streams from '@naru/streams'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import { ServerProcess } from '../support/server-process.ts'
import { executeSql, fromEarliest, queryRows } from '../support/sql-client.ts'
import {
  executableOf,
  hasGitHistory,
  level15Commit,
  releasedCommit,
  sourcesOf,
} from './installed-commit.ts'

const poll = { timeout: 100_000, interval: 200 }
const keys = [...'abcdefgh']
const resources = new AsyncDisposableStack()
let cluster: Awaited<ReturnType<typeof startCluster>>
let client: Client

beforeAll(async () => {
  cluster = resources.use(await startCluster({ config: smallInternalTopics }))
  client = resources.use(await connect(cluster.bootstrap))
})
afterAll(() => resources.disposeAsync())

/** Sends a record for each key. CRC32 is the partitioner of librdkafka. */
async function send(topic: string, value: object, by: 'crc32' | 'murmur2', timestamp = Date.now()) {
  await using producer = client.producer()
  const recordOf = (key: string) => ({
    topic,
    key,
    value: JSON.stringify(value),
    timestamp: BigInt(timestamp),
  })
  await producer.sendAll(
    keys.map((key) => ({ ...recordOf(key), ...(by === 'crc32' && { partition: crc32(key) % 3 }) })),
  )
}

async function importOldStreams(): Promise<typeof streams> {
  const path = join(await sourcesOf(level15Commit), 'packages/sdk/streams/src/index.ts')
  return import(pathToFileURL(path).href)
}

describe.runIf(hasGitHistory)('after an upgrade', () => {
  it.each([level15Commit, releasedCommit])(
    'the joins of %s keep their rows, also for the keys of another partitioner',
    async (commit) => {
      const source = (name: string) =>
        `(k STRING ${name === 'orders' ? '' : 'PRIMARY '}KEY, n INT)
         WITH (KAFKA_TOPIC = '${name}-${commit}', PARTITIONS = 3, VALUE_FORMAT = 'JSON');`
      const queries = `
        CREATE OR REPLACE TABLE worth WITH (KAFKA_TOPIC = 'worth-${commit}') AS
          SELECT p.k AS k, p.n * s.n AS n FROM prices p JOIN stock s ON p.k = s.k;
        CREATE OR REPLACE TABLE sales WITH (KAFKA_TOPIC = 'sales-${commit}') AS
          SELECT o.k AS k, SUM(o.n * p.n) AS n FROM orders o JOIN prices p ON o.k = p.k GROUP BY o.k;`
      const config = {
        'ksql.service.id': `${commit}_`,
        'ksql.streams.state.dir': join(cluster.directory, commit),
        'ksql.query.threads': 1,
      }
      const expectRows = (server: { url: string }, table: string, n: number) =>
        expect
          .poll(async () => (await queryRows(server, `SELECT * FROM ${table}`)).sort(), poll)
          .toEqual(keys.map((key) => [key, n]))

      const [port] = await reservePorts(1)
      const flags = Object.entries(config).map(([key, value]) => `--set=${key}=${value}`)
      const process = new ServerProcess(['-b', cluster.bootstrap, `--port=${port}`, ...flags], {
        program: [await executableOf(commit), 'sql', 'start'],
        execArgv: serviceFlagsOf('sql'),
      })
      resources.defer(async () => void (await process.terminate('SIGKILL')))
      const old = { url: (await process.ready).url as string }
      await executeSql(
        old,
        `CREATE TABLE prices ${source('prices')} CREATE TABLE stock ${source('stock')}
         CREATE STREAM orders ${source('orders')}`,
      )
      await send(`prices-${commit}`, { n: 10 }, 'crc32')
      await send(`stock-${commit}`, { n: 2 }, 'crc32')
      await send(`orders-${commit}`, { n: 1 }, 'crc32')
      await executeSql(old, queries, fromEarliest)
      await expectRows(old, 'worth', 20)
      await expectRows(old, 'sales', 10)
      expect(await process.terminate('SIGTERM')).toBe(0)

      await send(`stock-${commit}`, { n: 3 }, 'crc32')
      await using server = await startService(sqlServer, {
        config: { ...config, 'bootstrap.servers': cluster.bootstrap },
      })
      await expectRows(server, 'worth', 30)
      for (const key of keys)
        expect(await queryRows(server, `SELECT n FROM worth WHERE k = '${key}'`)).toEqual([[30]])

      // The deployment script runs again, and the producers change to another client.
      await executeSql(server, queries, fromEarliest)
      await send(`stock-${commit}`, { n: 4 }, 'murmur2')
      await send(`orders-${commit}`, { n: 5 }, 'murmur2')
      await expectRows(server, 'worth', 40)
      await expectRows(server, 'sales', 60)
    },
    300_000,
  )

  it(`an application of ${level15Commit} keeps its closed windows, although its input has grown`, async () => {
    const old = await importOldStreams()
    await client.admin.createTopic('clicks', { partitions: 2 })
    const results: string[] = []
    let lateCount = 0
    const create = ({ KafkaStreams, StreamsBuilder }: typeof streams) => {
      const builder = new StreamsBuilder()
      builder
        .stream('clicks')
        .groupByKey()
        .windowedBy({ type: 'tumbling', sizeMs: 60_000, graceMs: 0, emit: 'onWindowClose' })
        .count({ store: 'counts' })
        .toStream()
        .foreach(({ key, window }, count) => void results.push(`${window.start} ${key} ${count}`))
      const stateDir = join(cluster.directory, 'counter')
      const options = { applicationId: 'counter', bootstrap: cluster.bootstrap, stateDir, logger }
      const onLateRecord = () => void lateCount++
      return resources.use(new KafkaStreams(builder.build(), { ...options, onLateRecord }))
    }
    const expectWindow = (start: number, count: number) =>
      expect
        .poll(() => [...new Set(results)].filter((it) => it.startsWith(`${start} `)).sort(), poll)
        .toEqual(keys.map((key) => `${start} ${key} ${count}`))

    const first = await startedAfter(create(old), [0, 60_000])
    await expectWindow(0, 1)
    await first.close()
    await client.admin.createPartitions('clicks', 3)
    const second = await startedAfter(create(old), [60_000, 120_000])
    await expectWindow(60_000, 2)
    await expect(create(streams).start()).rejects.toThrow(/members of an earlier release/)
    await expect.poll(() => second.tasks.every(({ lag }) => lag === 0), poll).toBe(true)
    await second.close()

    await send('clicks', {}, 'murmur2', 60_000)
    await Promise.all([startedAfter(create(streams), [120_000, 180_000]), create(streams).start()])
    await expectWindow(120_000, 2)
    await expectWindow(60_000, 2)
    expect(lateCount).toBeGreaterThanOrEqual(keys.length)
  }, 300_000)

  it(`the records that ${level15Commit} has left in a regrouped topic are processed once`, async () => {
    const old = await importOldStreams()
    await client.admin.createTopic('amounts', { partitions: 2 })
    let isBroken = true
    const create = ({ KafkaStreams, StreamsBuilder }: typeof streams) => {
      const builder = new StreamsBuilder()
      const append = (key: string, { n }: { n: number }, list: number[]) => {
        if (isBroken && key === 'd' && n === 3) throw new Error('broken')
        return [...list, n]
      }
      builder
        .stream<string, { n: number }>('amounts')
        .groupByKey()
        .aggregate((): number[] => [], append, { store: 'lists' })
      const stateDir = join(cluster.directory, 'lister')
      const options = { applicationId: 'lister', bootstrap: cluster.bootstrap, stateDir, logger }
      return resources.use(
        new KafkaStreams(builder.build(), { ...options, processingGuarantee: 'exactly_once' }),
      )
    }
    const expectLists = (instance: streams.KafkaStreams, list: number[]) =>
      expect
        .poll(() => Array.fromAsync(instance.store('lists').range(), ({ value }) => value), poll)
        .toEqual(keys.map(() => list))

    await send('amounts', { n: 1 }, 'murmur2')
    const first = create(old)
    await first.start()
    await expectLists(first, [1])
    await first.close()
    await client.admin.createPartitions('amounts', 3)
    for (const n of [2, 3, 4]) await send('amounts', { n }, 'murmur2')
    const second = create(old).on('error', () => {})
    await second.start()
    await expect.poll(() => second.state, poll).toBe('failed')
    await second.close().catch(() => {})

    isBroken = false
    await send('amounts', { n: 5 }, 'murmur2')
    const third = create(streams)
    await third.start()
    await expectLists(third, [1, 2, 3, 4, 5])
  }, 300_000)

  it(`a join of ${level15Commit} keeps its aligned topic, with the records in it`, async () => {
    const old = await importOldStreams()
    await client.admin.createTopic('visits', { partitions: 2 })
    let isBroken = true
    const pairs = new Set<string>()
    const create = ({ KafkaStreams, StreamsBuilder }: typeof streams) => {
      const builder = new StreamsBuilder()
      const visits = builder.stream<string, object>('visits')
      const pair = (_left: object, _right: object, key: string) => {
        if (isBroken) throw new Error('broken')
        return pairs.add(key)
      }
      visits.join(visits.repartition(), pair, { name: 'self', window: { withinMs: 1000 } })
      const stateDir = join(cluster.directory, 'aligner')
      const options = { applicationId: 'aligner', bootstrap: cluster.bootstrap, stateDir, logger }
      return resources.use(
        new KafkaStreams(builder.build(), { ...options, processingGuarantee: 'exactly_once' }),
      )
    }
    await send('visits', {}, 'murmur2')
    const first = create(old).on('error', () => {})
    await first.start()
    await expect.poll(() => first.state, poll).toBe('failed')
    await first.close().catch(() => {})

    isBroken = false
    await create(streams).start()
    await expect.poll(() => [...pairs].sort(), poll).toEqual(keys)
    expect(await client.admin.findTopic('aligner-self-left-aligned-repartition')).toBeDefined()
    expect(await client.admin.findTopic('aligner-self-left-repartition')).toBeUndefined()
  }, 300_000)
})

async function startedAfter(instance: streams.KafkaStreams, timestamps: readonly number[]) {
  for (const timestamp of timestamps) await send('clicks', {}, 'murmur2', timestamp)
  await instance.start()
  return instance
}
