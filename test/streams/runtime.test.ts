import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import { connect, partitionForKey, serdes } from '@naru/client'
import { defaultBootstrap } from '@naru/model'
import {
  KafkaStreams,
  type KStream,
  type RestoreProgress,
  StreamsBuilder,
  type StreamsOptions,
  stores,
} from '@naru/streams'
import { fence, findUndrained } from '@naru/streams/internal'
import { expect, it, onTestFinished, vi } from 'vitest'
import {
  layoutKey,
  manifestTopicOf,
  readManifest,
  updateManifest,
} from '../../packages/sdk/streams/src/runtime/manifest.ts'
import { StateStore } from '../../packages/sdk/streams/src/state/state-store.ts'
import { naru } from '../support/naru.ts'
import { describeOnNaruAndKafka, uniqueName } from '../support/naru-and-kafka.ts'
import { root } from '../support/sources.ts'

type Definition = (input: KStream<string, number>, builder: StreamsBuilder) => unknown

function tableOf(topic: string) {
  const builder = new StreamsBuilder()
  builder.table(topic, { store: 'rows' })
  return builder.build()
}

const poll = <T>(read: () => T) => expect.poll(read, { timeout: 60_000 })
const keys = [...'abcdefgh']
const exactlyOnce = { processingGuarantee: 'exactly_once' } as const
const count: Definition = (input) => input.groupByKey().count({ store: 'counts' })
/** Keeps its counts in the tasks of the input partitions, as `count` did in earlier releases. */
const countInPlace = (input: KStream<string, number>) => {
  const store = stores.keyValue('counts', {
    keySerde: serdes.string,
    valueSerde: serdes.json<number>(),
  })
  return input.processValues<number>(
    (context) => {
      const counts = context.getStore(store)
      return { process: ({ key }) => counts.put(key, (counts.get(key) ?? 0) + 1) }
    },
    { stores: [store] },
  )
}
const countAsJson: Definition = (input) =>
  input.groupByKey().reduce((a, b) => a + b, { store: 'counts' })
const regroup: Definition = (input) =>
  input.groupBy((key) => key, { name: 'by-key' }).count({ store: 'counts' })
const tasksIn = (streams: KafkaStreams, state: string) =>
  streams.tasks.filter((task) => task.state === state)

const processedBy = (streams: KafkaStreams) =>
  streams.tasks.reduce((sum, { metrics }) => sum + (metrics?.processedRecords ?? 0), 0)

async function countsOf(streams: KafkaStreams) {
  return Array.fromAsync(streams.store('counts').range(), ({ key, value }) => [key, value])
}

const expectCounts = (streams: KafkaStreams, expected: number) =>
  poll(() => countsOf(streams)).toEqual(keys.map((key) => [key, expected]))

function temporaryDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), 'naru-streams-'))
  onTestFinished(() => rmSync(path, { recursive: true }))
  return path
}

describeOnNaruAndKafka((broker) => {
  const cli = (args: string[], input = '') =>
    naru([...args, '--bootstrap', broker.bootstrap], { input })

  async function application(id = uniqueName('app')) {
    const topic = `${id}-input`
    const stateDir = temporaryDirectory()
    await broker.client.admin.createTopic(topic, { partitions: 2 })
    const producer = broker.client.producer()
    const restores: RestoreProgress[] = []
    return {
      id,
      topic,
      restores,
      send: (value = '1', to = topic) =>
        producer.sendAll(keys.map((key) => ({ topic: to, key, value }))),
      async start(define: Definition, options: Partial<StreamsOptions> = {}) {
        const builder = new StreamsBuilder()
        define(builder.stream(topic), builder)
        const { bootstrap } = broker
        const streams = new KafkaStreams(builder.build(), {
          applicationId: id,
          bootstrap,
          stateDir,
          processingGuarantee: 'at_least_once',
          commitIntervalMs: 50,
          ...options,
        })
        onTestFinished(() => streams.close())
        restores.length = 0
        await streams.on('restore', (progress) => restores.push(progress)).start()
        return streams
      },
    }
  }

  it("runs the guide's word count as printed", async () => {
    const guide = readFileSync(join(root, 'docs/guides/STREAMS.md'), 'utf8')
    const program = /```ts\n(.*?)```/s.exec(guide)![1]!
    const cwd = temporaryDirectory()
    symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'))
    writeFileSync(join(cwd, 'word-count.ts'), program.replace(defaultBootstrap, broker.bootstrap))
    for (const [, input, command] of guide.matchAll(/^(?:echo '(.*)' \| )?naru (.* lines.*)$/gm)) {
      expect(await cli(command!.split(' '), input)).toMatchObject({ code: 0 })
    }
    const child = spawn(process.execPath, ['word-count.ts'], {
      cwd,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    let output = ''
    child.stdout.on('data', (chunk) => {
      output += chunk
    })
    // A commit between two occurrences of a word also prints its earlier count.
    const latestCounts = () =>
      Object.fromEntries(output.matchAll(/^(\w+): (\d+)$/gm).map((match) => match.slice(1)))
    await poll(latestCounts).toEqual({ be: '2', not: '1', or: '1', to: '2' })
    child.kill('SIGINT')
    expect(await once(child, 'exit')).toEqual([0, null])
  })

  it('stops at a bad record, then resumes from its checkpoint with a dead-letter topic', async () => {
    const app = await application()
    await app.send()
    const first = await app.start(count, exactlyOnce)
    await expectCounts(first, 1)
    await first.close()
    const failing = await app.start(count, { ...exactlyOnce, commitIntervalMs: 5000 })
    const failure = once(failing, 'error')
    await app.send()
    await expectCounts(failing, 2)
    await app.send('{')
    expect(await failure).toMatchObject([{ name: 'ProcessingError', topic: app.topic }])
    await app.send()
    const resumed = await app.start(count, { ...exactlyOnce, deadLetterTopic: `${app.id}-dead` })
    await expectCounts(resumed, 3)
    expect(resumed.tasks.reduce((sum, task) => sum + task.metrics!.failedRecords, 0)).toBe(
      keys.length,
    )
    // At most a commit marker follows the checkpoint.
    expect(Math.max(...app.restores.map((at) => Number(at.endOffset - at.startOffset)))).toBeOneOf([
      0, 1,
    ])
    await resumed.close()
    const wiped = await app.start(count, { ...exactlyOnce, stateDir: temporaryDirectory() })
    expect(await countsOf(wiped)).toEqual(keys.map((key) => [key, 3]))
    expect(new Set(app.restores.map((at) => at.startOffset))).toEqual(new Set([0n]))
  })

  it('stops at a failed assertion without a commit, whatever its error policy', async () => {
    const app = await application()
    const policy = { onError: () => 'continue' as const }
    const broken = await app.start(count, { ...exactlyOnce, ...policy })
    const [failure, onRecovery] = [once(broken, 'error'), vi.fn()]
    broken.on('recovery', onRecovery)
    const losesWrites = vi.spyOn(StateStore.prototype, 'drainChangelog')
    onTestFinished(() => losesWrites.mockRestore())
    losesWrites.mockImplementation(function* () {})
    await app.send()
    expect(await failure).toMatchObject([
      {
        name: 'AssertionError',
        message: expect.stringContaining('must log every write to counts'),
      },
    ])
    expect(broken.state).toBe('failed')
    expect(onRecovery).not.toHaveBeenCalled()
    losesWrites.mockRestore()
    // Had the offsets been committed, the counts would be lost with the local state.
    await expectCounts(
      await app.start(count, { ...exactlyOnce, stateDir: temporaryDirectory() }),
      1,
    )
  })

  it('scales out after a warm-up, routes queries, and fails over to standbys', async () => {
    const app = await application()
    const define: Definition = (input, builder) => {
      count(input, builder)
      input
        .groupBy((name) => ({ name }), { keySerde: serdes.json<{ name: string }>() })
        .windowedBy({ type: 'tumbling', sizeMs: 2 ** 45 })
        .count({ store: 'windows' })
    }
    const options = {
      standbyReplicas: 1,
      acceptableRecoveryLag: 0,
      queryServer: { host: '127.0.0.1' },
    }
    await app.send()
    const first = await app.start(define, options)
    await expectCounts(first, 1)
    const second = await app.start(define, options)
    await poll(() => tasksIn(second, 'running').length).toBe(3)
    expect(tasksIn(first, 'running').map((task) => task.metrics!.processedRecords)).not.toContain(0)
    await app.send()
    for (const streams of [first, second]) {
      await expectCounts(streams, 2)
      const [counts, windows] = [streams.store('counts'), streams.store('windows')]
      await poll(() => Array.fromAsync(windows.fetchAll(), ({ value }) => value)).toEqual(
        keys.map(() => 2),
      )
      expect(await Array.fromAsync(counts.range('b', 'e'), ({ key }) => key)).toEqual([...'bcde'])
      expect(await counts.get('z')).toBeNull()
      for (const name of keys) {
        expect(await counts.get(name)).toBe(2)
        expect(await Array.fromAsync(windows.fetch({ name }))).toMatchObject([
          { key: { key: { name }, window: { start: 0, end: 2 ** 45 } }, value: 2 },
        ])
      }
    }
    await poll(() => tasksIn(second, 'standby').map(({ lag }) => lag)).toEqual([0, 0])
    app.restores.length = 0
    await first.close()
    expect(await countsOf(second)).toEqual(keys.map((key) => [key, 2]))
    expect(app.restores.map(({ startOffset }) => startOffset)).not.toContain(0n)
  })

  it('discards uncommitted work and rejoins after it is removed from the group', async () => {
    const app = await application()
    const streams = await app.start(countInPlace, { ...exactlyOnce, commitIntervalMs: 5000 })
    await app.send()
    await poll(() => processedBy(streams)).toBe(keys.length)
    await Promise.all([once(streams, 'recovery'), cli(['group', 'kick', app.id, '--all'])])
    await app.send()
    await poll(() => tasksIn(streams, 'running').map(({ lag }) => lag)).toEqual([0, 0])
    await expectCounts(streams, 2)
  })

  it('loads and follows a global table, and picks up new partitions', async () => {
    const app = await application()
    const rates = `${app.id}-rates`
    await broker.client.admin.createTopic(rates, { partitions: 3 })
    await Promise.all([app.send('10', rates), app.send('2')])
    const products: number[] = []
    const define: Definition = (input, builder) =>
      input
        .join(builder.globalTable<string, number>(rates, { store: 'rates' }), (a, b) => a * b, {
          key: (key) => key,
        })
        .mapAsync(async (product) => products.push(product))
    const streams = await app.start(define, { maintenanceIntervalMs: 100 })
    await poll(() => products).toEqual(keys.map(() => 20))
    await app.send('11', rates)
    await poll(() => streams.store('rates').get('h')).toBe(11)
    await broker.client.admin.createPartitions(app.topic, 3)
    await poll(() => tasksIn(streams, 'running').length).toBe(3)
  })

  it('rejects a topology that does not fit its inputs, its peers or its state', async () => {
    const app = await application()
    const other = `${app.id}-other`
    await broker.client.admin.createTopic(other, { partitions: 1 })
    const joined: Definition = (_, builder) => {
      builder.stream(other, { name: 'other' })
      builder.build().copartition(['source-1', 'other'])
    }
    await expect(app.start(joined)).rejects.toThrow('must be co-partitioned')
    await expect(app.start(count, { deadLetterTopic: app.topic })).rejects.toThrow(
      'must not be an input',
    )
    await app.send()
    const running = await app.start(count)
    await poll(async () =>
      (await broker.client.offsets(`${app.id}-counts-changelog`, 'latest')).get(0),
    ).toBeGreaterThan(0n)
    const renamed: Definition = (input) => input.groupByKey().count({ store: 'totals' })
    const windowed: Definition = (input) =>
      input
        .groupByKey()
        .windowedBy({ type: 'tumbling', sizeMs: 5, graceMs: 0 })
        .count({ store: 'counts' })
    await expect(app.start(windowed)).rejects.toThrow(
      'holds a keyValue store, expected windows of 5 ms',
    )
    await expect(app.start(renamed)).rejects.toThrow(
      new RegExp(`orphan the state in .*${app.id}-counts-changelog`),
    )
    await expect(app.start(renamed, { allowOrphanedState: true })).rejects.toThrow(
      'other sources or stores',
    )
    // The rejected upgrade must not lock out the current version.
    await running.close()
    await expectCounts(await app.start(count), 1)
  })

  it('does not start with empty state after its changelog was deleted', async () => {
    const { admin } = broker.client
    const app = await application()
    const changelog = `${app.id}-counts-changelog`
    await (await app.start(count)).close()
    await admin.deleteTopic(changelog)
    await poll(async () => (await admin.listTopics()).map(({ name }) => name)).not.toContain(
      changelog,
    )
    const start = () => app.start(count, { client: { unknownTopicTimeoutMs: 500 } })
    await expect(start()).rejects.toThrow(`${changelog} was deleted`)
    await admin.createTopic(changelog, { partitions: 2 })
    await expect(start()).rejects.toThrow(`${changelog} was deleted`)
  })

  it('does not start from a changelog that another cleanup policy has trimmed', async () => {
    const { client } = broker
    const app = await application()
    const topic = `${app.id}-counts-changelog`
    await app.send()
    const first = await app.start(count)
    await expectCounts(first, 1)
    await first.close()
    await client.admin.alterTopicConfigs(topic, { 'cleanup.policy': 'delete' })
    const ends = await client.offsets(topic, 'latest')
    await poll(() => client.admin.deleteRecords(topic, ends)).toBeDefined()
    await expect(app.start(count)).rejects.toThrow(`${topic} has lost records`)
  })

  it('does not apply its input twice after its group was deleted', async () => {
    const { groups } = broker.client.admin
    const app = await application()
    await app.send()
    const first = await app.start(count, exactlyOnce)
    await expectCounts(first, 1)
    await first.close()
    const offsets = await groups.offsets(app.id, { requireStable: true })
    await groups.delete(app.id)
    await expect(app.start(count, exactlyOnce)).rejects.toThrow('have expired or were deleted')
    await groups.commit(app.id, offsets)
    await app.send()
    await expectCounts(await app.start(count, exactlyOnce), 2)
  })

  it('rebuilds local state that may have missed compacted tombstones', async () => {
    const app = await application()
    const define: Definition = (input) =>
      input.groupByKey().count({ store: 'counts', logging: { 'delete.retention.ms': '1' } })
    for (const [index, options] of [{}, { stateDir: temporaryDirectory() }, {}].entries()) {
      await app.send()
      await using streams = await app.start(define, options)
      await expectCounts(streams, index + 1)
    }
    expect(app.restores.map(({ startOffset }) => startOffset)).toContain(0n)
  })

  it('counts an ordered backlog exactly after a repartitioning, and reports a late record', async () => {
    const app = await application()
    const [size, start, lateRecordTopic] = [8000, Date.now() - 3_600_000, `${app.id}-late`]
    await broker.client.admin.createTopic(lateRecordTopic, { partitions: 1 })
    const producer = broker.client.producer()
    const send = (partition: number, times: number[]) =>
      producer.sendAll(
        times.map((time) => {
          // Large enough that the merge cannot buffer a partition, and has to read it again.
          const value = JSON.stringify(String(time % 2).repeat(time % 2 ? 1 : 2500))
          return { topic: app.topic, partition, value, timestamp: BigInt(start + time) }
        }),
      )
    let total = 0
    const define: Definition = (input) =>
      input
        .groupBy(() => 'all', { name: 'moved' })
        .windowedBy({ type: 'tumbling', sizeMs: 100, graceMs: 0, emit: 'onWindowClose' })
        .count({ store: 'counts' })
        .toStream()
        .foreach((_, count) => {
          total += count ?? 0
        })
    const evens = Array.from({ length: size }, (_, index) => 2 * index)
    await Promise.all([
      send(0, evens),
      send(
        1,
        evens.map((time) => time + 1),
      ),
    ])
    const options = { ...exactlyOnce, idleWatermarkLagMs: 200, lateRecordTopic }
    await app.start(define, options)
    await poll(() => total).toBe(2 * size)
    await send(1, [1])
    const lateEnds = () => broker.client.offsets(lateRecordTopic, 'latest', [0], 'read_committed')
    await poll(async () => (await lateEnds()).get(0)).toBeGreaterThan(0n)
    await expect(app.start(define, { watermarks: false })).rejects.toThrow('use of watermarks')
  })

  it('stops at a record that can never be sent', async () => {
    const app = await application()
    const streams = await app.start((input) =>
      input.mapValues(() => 'x'.repeat(5 << 20)).to(`${app.id}-output`),
    )
    const [[error]] = await Promise.all([once(streams, 'error'), app.send()])
    expect(error.message).toContain('must fit in producer.bufferMemory')
  })

  it('applies its error policy to a write that the broker rejects in a transaction', async () => {
    const { client } = broker
    const app = await application()
    const [output, dead] = [`${app.id}-output`, `${app.id}-dead`]
    await client.admin.createTopic(output, { configs: { 'max.message.bytes': '2000' } })
    // The limits of a topic that is chosen per record are unknown until it rejects one.
    const define: Definition = (input) =>
      input.mapValues((length) => 'x'.repeat(length)).to(() => output)
    for (const length of ['1', '3000', '2']) await app.send(length)
    await app.start(define, { ...exactlyOnce, deadLetterTopic: dead })
    const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_committed' } as const
    const valuesOf = async (topic: string) =>
      (await Array.fromAsync(client.consume(topic, options), ({ value }) => `${value}`)).sort()
    await poll(() => valuesOf(output)).toEqual(['"x"', '"xx"'].flatMap((x) => keys.map(() => x)))
    await poll(() => valuesOf(dead)).toEqual(keys.map(() => '3000'))
  })

  it('finds the keys of any partitioner, also in an input that has grown', async () => {
    const app = await application()
    await using producer = broker.client.producer()
    const sendTo = (partition: number) =>
      producer.sendAll(keys.map((key) => ({ topic: app.topic, partition, key, value: '1' })))
    await sendTo(1)
    const lookups = new KafkaStreams(tableOf(app.topic), {
      applicationId: `${app.id}-rows`,
      bootstrap: broker.bootstrap,
      stateDir: temporaryDirectory(),
    })
    onTestFinished(() => lookups.close())
    await lookups.start()
    await poll(() => Promise.all(keys.map((key) => lookups.store('rows').get(key)))).toEqual(
      keys.map(() => 1),
    )
    await lookups.close()
    const streams = await app.start(regroup, { maintenanceIntervalMs: 100 })
    await expectCounts(streams, 1)
    await broker.client.admin.createPartitions(app.topic, 3)
    await poll(() => tasksIn(streams, 'running').length).toBe(5)
    await sendTo(2)
    await expectCounts(streams, 2)
  })

  it('counts a key that is in two partitions once', async () => {
    const app = await application()
    await using producer = broker.client.producer()
    for (const partition of [0, 1])
      await producer.sendAll(keys.map((key) => ({ topic: app.topic, partition, key, value: '1' })))
    await expectCounts(await app.start(count), 2)
  })

  it('stops if an input grows whose partitions a processor keeps state for', async () => {
    const app = await application()
    await broker.client.admin.createTopic(`${app.id}-wide`, { partitions: 3 })
    // The wider topic hides the growth from the number of tasks.
    const define: Definition = (input, builder) =>
      countInPlace(input).merge(builder.stream(`${app.id}-wide`))
    await (await app.start(define)).close()
    await broker.client.admin.createPartitions(app.topic, 3)
    await expect(app.start(define)).rejects.toThrow('has 3 partitions, but the state in')
  })

  it('continues the state of an earlier release, which was in the tasks of its input', async () => {
    const { client } = broker
    const [moved, kept] = [await application(), await application()]
    for (const [app, define] of [
      [moved, countInPlace],
      [kept, regroup],
    ] as const) {
      const streams = await app.start(define)
      await app.send()
      await expectCounts(streams, 1)
      await streams.close()
      await using producer = client.producer()
      await producer.send({ topic: manifestTopicOf(app.id), key: layoutKey, value: null })
    }
    await kept.send()
    await expectCounts(await kept.start(regroup), 2)
    await moved.send()
    await expectCounts(await moved.start(countAsJson), 2)
  })

  it('keeps the state of keys that move to added partitions, on two instances', async () => {
    const { client } = broker
    const app = await application()
    const output = `${app.id}-output`
    await client.admin.createTopic(output, { partitions: 2 })
    const define: Definition = (input) =>
      input
        .groupByKey()
        .count({ store: 'counts' })
        .toStream()
        .to(output, { name: 'output', ordering: 'inPlace' })
    const expectOutput = (expected: bigint) =>
      poll(async () => {
        const latest = new Map<string, bigint>()
        for await (const { key, value } of client.consume(output, fromStart)) {
          const count = value!.readBigInt64BE()
          if (count > (latest.get(`${key}`) ?? 0n)) latest.set(`${key}`, count)
        }
        return [...latest.values()]
      }).toEqual(keys.map(() => expected))
    const fromStart = {
      from: 'earliest',
      untilEnd: true,
      isolationLevel: 'read_committed',
    } as const
    // Only the check before a commit can find the new partitions in time.
    const options = { ...exactlyOnce, idleTimeoutMs: 100, maintenanceIntervalMs: 600_000 }
    for (const stateDir of [temporaryDirectory(), temporaryDirectory()])
      await app.start(define, { ...options, stateDir })
    await app.send()
    await expectOutput(1n)
    for (const topic of [app.topic, output]) {
      await client.admin.createPartitions(topic, 3)
      await poll(async () => (await client.admin.describeTopic(topic)).partitions).toHaveLength(3)
    }
    await app.send()
    await expectOutput(2n)
    expect(await client.admin.findTopic(`${app.id}-output-ordered-repartition`)).toBeDefined()
  })

  it('reads an added partition from its start, even if it has skipped the backlog', async () => {
    const app = await application()
    await (await app.start(regroup, { autoOffsetReset: 'latest' })).close()
    await broker.client.admin.createPartitions(app.topic, 3)
    await poll(
      async () => (await broker.client.admin.describeTopic(app.topic)).partitions,
    ).toHaveLength(3)
    await using producer = broker.client.producer()
    await producer.sendAll(keys.map((key) => ({ topic: app.topic, partition: 2, key, value: '1' })))
    await expectCounts(await app.start(regroup, { autoOffsetReset: 'latest' }), 1)
  })

  it('stops when an input topic is deleted', async () => {
    const app = await application()
    const streams = await app.start(count, {
      maintenanceIntervalMs: 100,
      client: { unknownTopicTimeoutMs: 2000 },
    })
    const [[error]] = await Promise.all([
      once(streams, 'error'),
      broker.client.admin.deleteTopic(app.topic),
    ])
    expect(error.message).toBe(`Input topic ${app.topic} does not exist`)
  })

  it('finds no gap when an input that it has read is deleted, with its markers and aborted records', async () => {
    const { client } = broker
    const app = await application()
    await using producer = client.producer({ transactionalId: app.id })
    const ends = () => client.offsets(app.topic, 'latest')
    async function write(outcome: 'commit' | 'abort') {
      const transaction = await producer.beginTransaction()
      // The second partition never gets a committed record.
      const partitions = outcome === 'commit' ? [0] : [0, 1]
      for (const partition of partitions)
        await transaction.sendAll(
          keys.map((key) => ({ topic: app.topic, partition, key, value: '1' })),
        )
      const before = await client.offsets(app.topic, 'latest', undefined, 'read_uncommitted')
      await transaction[outcome]()
      for (const at of partitions)
        await poll(async () => (await ends()).get(at)).toBe(before.get(at)! + 1n)
    }
    async function deleteWhenRead() {
      const committed = async () => {
        const offsets = await client.admin.groups.offsets(app.id)
        const own = offsets.filter(({ topic }) => topic === app.topic)
        return new Map(own.map(({ partition, offset }) => [partition, offset]))
      }
      await poll(committed).toEqual(await ends())
      await client.admin.deleteRecords(app.topic, await ends())
    }
    const errors: string[] = []
    const onError = ({ message }: Error) => {
      errors.push(message)
      return 'continue' as const
    }
    await write('abort')
    await client.admin.deleteRecords(app.topic, await ends())
    await write('commit')
    const first = await app.start(regroup, { ...exactlyOnce, onError })
    await expectCounts(first, 1)
    await deleteWhenRead()
    first.pause()
    await write('abort')
    await deleteWhenRead()
    await first.close()
    const second = await app.start(regroup, { ...exactlyOnce, onError })
    await write('commit')
    await expectCounts(second, 2)
    expect(errors).toEqual([])
  })

  it('reports the records that an added partition has lost before it was found', async () => {
    const { client } = broker
    const app = await application()
    const copy: Definition = (input) => input.foreach(() => {})
    await (await app.start(copy)).close()
    await client.admin.createPartitions(app.topic, 3)
    await using writer = await connect(broker.bootstrap)
    await writer.producer().sendAll([{ topic: app.topic, partition: 2, value: '1' }])
    await writer.admin.deleteRecords(app.topic, new Map([[2, 1n]]))
    const stopped = app.start(copy).then(async (streams) => (await once(streams, 'error'))[0])
    expect((await stopped.catch((error) => error)).message).toMatch(/Offsets 0 to 0 .* deleted/)
  })

  it('neither shows nor commits what it had processed before it was fenced', async () => {
    const { client } = broker
    const app = await application()
    const options = { ...exactlyOnce, commitIntervalMs: 30_000, transactionTimeoutMs: 60_000 }
    const streams = await app.start(countInPlace, options)
    await app.send()
    await poll(() => processedBy(streams)).toBe(keys.length)
    expect(await countsOf(streams)).toEqual([])
    expect(await streams.store('counts').get('a')).toBeNull()
    const recovered = once(streams, 'recovery').then(() => streams.pause())
    const offsets = await fence(client, app.id)
    await recovered
    await streams.close()
    const later = await client.admin.groups.offsets(app.id)
    expect([...offsets, ...later].filter(({ offset }) => offset > 0n)).toEqual([])
  })

  it('is drained unless a repartition topic has a record that it has not processed', async () => {
    const { client } = broker
    const app = await application()
    const undrained = async () => findUndrained(client, app.id, await fence(client, app.id))
    await app.send()
    const streams = await app.start(regroup, exactlyOnce)
    await expectCounts(streams, 1)
    await streams.close()
    expect(await undrained()).toBeUndefined()
    const source = { topic: `${app.id}-by-key-repartition`, partition: 1 }
    await client.producer().sendAll([{ ...source, key: 'a', value: '1' }])
    expect(await undrained()).toEqual(source)
  })

  it('rejects a group of 10996fde5, and then keeps that release from reading its blocks', async () => {
    const { client } = broker
    const app = await application()
    const topic = `${app.id}-by-key-repartition`
    const entry = async () => (await readManifest(client, app.id)).get(topic)!
    await (await app.start(regroup)).close()
    const { content, created } = await entry()
    await updateManifest(client, app.id, [
      [topic, { content: 'repartitioned records', created: created! }],
    ])
    const joined = Promise.withResolvers<void>()
    const former = client.groupMembership(
      { groupId: app.id },
      {
        protocolType: 'naru-streams',
        protocols: async () => [{ name: 'v1-any', metadata: Buffer.alloc(0) }],
        assign: () => new Map(),
        onAssigned: async () => joined.resolve(),
        onRevoked: async () => {},
        onLost() {},
      },
    )
    const running = former.run()
    await joined.promise
    await expect(app.start(regroup)).rejects.toThrow('members of another release')
    expect((await entry()).content).toBe('repartitioned records')
    await former.close()
    await running
    await app.send()
    await expectCounts(await app.start(regroup), 1)
    expect(await entry()).toMatchObject({ content, created })
  })

  it('logs an open transaction that holds it up, and commits leader epochs', async () => {
    const app = await application()
    await app.send()
    await using producer = broker.client.producer({ transactionalId: `${app.id}-writer` })
    const transaction = await producer.beginTransaction()
    await transaction.send({ topic: app.topic, key: 'a', value: '1' })
    const events: string[] = []
    const logger = { ...silentLogger, warn: (event: string) => void events.push(event) }
    await expectCounts(await app.start(countInPlace, { logger }), 1)
    await poll(() => events).toContain('streams-open-transaction')
    await transaction.abort()
    const offsets = await broker.client.admin.groups.offsets(app.id)
    expect(offsets.map(({ leaderEpoch }) => leaderEpoch >= 0)).toEqual([true, true])
  })

  it('applies its error policy to deleted records, and to an input that was created again', async () => {
    const { admin } = broker.client
    const app = await application()
    const errors: string[] = []
    const skipping: Partial<StreamsOptions> = {
      onError: ({ message }) => {
        errors.push(message)
        return 'continue'
      },
    }
    /** Stops an instance with the default policy, and lets another one pass the gaps. */
    async function expectGap(reason: RegExp, total: number) {
      const stopped = app.start(count).then(async (streams) => (await once(streams, 'error'))[0])
      expect((await stopped.catch((error) => error)).message).toMatch(reason)
      const streams = await app.start(count, skipping)
      await expectCounts(streams, total)
      await streams.close()
      expect(errors.splice(0)).toEqual(Array(2).fill(expect.stringMatching(reason)))
    }
    await app.send()
    const first = await app.start(count)
    await expectCounts(first, 1)
    await first.close()
    await app.send()
    await admin.deleteRecords(app.topic, await broker.client.offsets(app.topic, 'latest'))
    await app.send()
    await expectGap(
      /at offset (\d+): Offsets \1 to \d+ of \S+ were deleted before they were read/,
      2,
    )
    await admin.deleteTopic(app.topic)
    const committedTopics = async () => (await admin.groups.offsets(app.id)).map((it) => it.topic)
    await poll(committedTopics).not.toContain(app.topic)
    await (await application(app.id)).send()
    await expectGap(/was deleted and recreated/, 3)
  })

  it('keeps open windows of any age in their changelog, and purges the expired ones', async () => {
    const { client } = broker
    const app = await application()
    const changelog = `${app.id}-counts-changelog`
    const configs = { 'cleanup.policy': 'compact,delete', 'retention.ms': '90000000' }
    await client.admin.createTopic(changelog, { partitions: 2, configs })
    const counts: unknown[] = []
    const define: Definition = (input) =>
      input
        .groupByKey()
        .windowedBy({ type: 'tumbling', sizeMs: 1000, graceMs: 0 })
        .count({ store: 'counts' })
        .toStream()
        .foreach((_, count) => void counts.push(count))
    const producer = client.producer()
    const partition = partitionForKey(Buffer.from('a'), 2)
    const countAt = async (timestamp: bigint) => {
      counts.length = 0
      await producer.send({ topic: app.topic, key: 'a', value: '1', timestamp })
      await poll(() => counts).toHaveLength(1)
      return counts[0]
    }
    const offsetOf = async (position: 'earliest' | 'latest') =>
      (await client.offsets(changelog, position)).get(partition)
    const options = { maintenanceIntervalMs: 100, watermarks: false }
    const first = await app.start(define, options)
    await poll(() => client.admin.describeTopicConfigs(changelog)).toContainEqual(
      expect.objectContaining({ name: 'retention.ms', value: '-1' }),
    )
    await countAt(1000n)
    await poll(() => offsetOf('latest')).toBe(1n)
    await countAt(1_000_000n)
    await poll(() => offsetOf('earliest')).toBe(1n)
    await first.close()
    await app.start(define, { ...options, stateDir: temporaryDirectory() })
    expect(await countAt(1_000_001n)).toBe(2)
  })

  it('purges repartition topics, and starts from nothing after a reset', async () => {
    const { client } = broker
    const app = await application()
    const foreign = `${app.id}-v2-counts-changelog`
    await client.admin.createTopic(foreign, { partitions: 1 })
    await app.send()
    const first = await app.start(regroup, { maintenanceIntervalMs: 100 })
    const offsets = (at: 'earliest' | 'latest') =>
      client.offsets(`${app.id}-by-key-repartition`, at)
    await expectCounts(first, 1)
    await poll(() => offsets('earliest')).toEqual(await offsets('latest'))
    const reset = () => cli(['streams', 'reset', app.id, '--yes'])
    expect((await reset()).stderr).toContain('NON_EMPTY_GROUP')
    await first.close()
    expect(await reset()).toMatchObject({ code: 0 })
    const topics = async () =>
      (await client.admin.listTopics())
        .map(({ name }) => name)
        .filter((name) => name.startsWith(app.id))
    await poll(topics).toEqual([app.topic, foreign])
    const doubled: Definition = (input, builder) =>
      regroup(
        input.flatMapValues((value) => [value, value]),
        builder,
      )
    await expectCounts(await app.start(doubled), 2)
  })
})
