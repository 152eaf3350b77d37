// Transactions through the guide's examples, the CLI and gRPC, on one three-broker cluster.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect, type IsolationLevel } from '@naru/client'
import { defaultBootstrap } from '@naru/model'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { exampleEnvironment, isPrepared, startExample } from '../support/example-programs.ts'
import { GrpcStub, type Message, type ServiceName } from '../support/grpc-stub.ts'
import { naru, startNaru } from '../support/naru.ts'
import { waitForFullIsr } from '../support/replicated-topic.ts'
import { root } from '../support/sources.ts'
import { TestCluster } from '../support/test-cluster.ts'

const polling = { timeout: 60_000 }
const settings = {
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'group.initial.rebalance.delay.ms': '0',
}
let cluster: TestCluster
let client: Client
let grpcAddresses: string[]

beforeAll(async () => {
  cluster = await TestCluster.prepare({ settings })
  grpcAddresses = await cluster.enableGrpc()
  await cluster.startAll()
  client = await connect(cluster.bootstrap)
})

afterAll(async () => {
  await client?.destroy()
  await cluster?.[Symbol.asyncDispose]()
})

async function values(topic: string, isolationLevel: IsolationLevel = 'read_committed') {
  const records = client.consume(topic, { from: 'earliest', untilEnd: true, isolationLevel })
  return (await Array.fromAsync(records, ({ value }) => String(value))).sort()
}

const expectCommitted = (topic: string, expected: string[]) =>
  expect.poll(() => values(topic), polling).toEqual(expected.toSorted())
/** Gives up before the transaction timeout would abort it. */
const expectAborted = (id: string) =>
  expect
    .poll(() => client.admin.transactions.describe(id), { timeout: 30_000 })
    .toMatchObject({ state: 'CompleteAbort' })
const createTopic = (name: string, partitions = 1) =>
  client.admin.createTopic(name, { partitions, replicas: 3 })

function killedAfterTest<Child extends ChildProcess>(child: Child): Child {
  child.stderr?.pipe(process.stderr)
  onTestFinished(() => void child.kill('SIGKILL'))
  return child
}

describe('docs/guides/TRANSACTIONS.md', () => {
  const guide = readFileSync(join(root, 'docs/guides/TRANSACTIONS.md'), 'utf8')
  const snippet = (heading: string) =>
    /```\w+\n(.*?)```/s
      .exec(guide.split(`## ${heading}\n`)[1]!)![1]!
      .replace(defaultBootstrap, cluster.bootstrap)
      .replace(/(?<=ipv4:)[^"]+/, grpcAddresses.join())
      .replaceAll('npx --no-install naru', `"${process.execPath}" packages/apps/cli/bin/naru.js`)
  const run = (program: string, ...args: string[]) => {
    const env = { ...exampleEnvironment(''), NARU_BOOTSTRAP: cluster.bootstrap }
    return execFileSync(program, args, { cwd: root, env, encoding: 'utf8', timeout: 90_000 })
  }
  const evaluate = (heading: string) => ['--input-type=module', '-e', snippet(heading)]

  it('writes atomically', async () => {
    run(process.execPath, ...evaluate('Write atomically'))
    await expectCommitted('orders', ['tea'])
    await expectCommitted('payments', ['4.50'])
  })

  it('processes exactly once', async () => {
    const { stdout } = killedAfterTest(
      spawn(process.execPath, evaluate('Process exactly once'), { cwd: root }),
    )
    expect(String(await once(stdout, 'data'))).toBe('billed 1\n')
    await expectCommitted('invoices', ['1 tea'])
    await expect.poll(() => client.admin.groups.offsets('billing'), polling).toHaveLength(1)
  })

  it('uses the command line', () => {
    const output = run('bash', '-ec', snippet('Command line'))
    expect(output).toMatch(/cake.*checkout-1 +CompleteCommit.*TIMEOUT MS/s)
  })

  it.skipIf(!isPrepared('python'))('uses gRPC', async () => {
    expect(run('python', '-c', snippet('gRPC'))).toBe("['orders', 'payments']\n")
    await expectCommitted('payments', ['3.20', '4.50'])
  })
})

describe('the CLI', () => {
  const argsOf = (line: string) => [...line.split(' '), '-b', cluster.bootstrap, '--timeout=1m']
  const cli = (line: string, input = '') => naru(argsOf(line), { input })

  it.each([
    ['invalid-line', 1],
    ['interrupt', 130],
  ])('produce aborts on an %s', async (topic, code) => {
    await createTopic(topic)
    const { child, exited, until } = startNaru(
      argsOf(`produce ${topic} --transactional-id ${topic} --key-separator : --format ndjson`),
    )
    child.stdin.write('k:written\n')
    await until('offset')
    if (topic === 'interrupt') child.kill('SIGINT')
    else child.stdin.end('no separator\n')
    expect(await exited).toMatchObject({
      code,
      stderr: expect.stringContaining('nothing was committed'),
    })
    await expectAborted(topic)
    const uncommitted = await cli(`consume ${topic} -e -f %v --isolation read_uncommitted`)
    expect(uncommitted.stdout).toBe('written')
    expect(await cli(`consume ${topic} -e -f %v`)).toMatchObject({
      code: 0,
      stdout: '',
    })
  })

  it('txn abort finds the transaction that blocks a partition, and aborts all of it', async () => {
    const topic = 'stuck'
    await createTopic(topic, 2)
    const inBoth = (value: string) => [0, 1].map((partition) => ({ topic, partition, value }))
    await using producer = client.producer({ transactionalId: 'blocker' })
    const tx = await producer.beginTransaction()
    await tx.sendAll(inBoth('open'))
    await client.producer().sendAll(inBoth('later'))
    expect((await cli('txn abort blocker --dry-run')).stdout).toBe(
      'would abort transaction blocker in 2 partitions\n',
    )
    expect((await cli('txn abort blocker')).stderr).toContain('confirmation is required')
    expect((await cli('txn list --state Ongoing --format name')).stdout).toBe('blocker\n')
    expect(await cli('txn abort --partition stuck:1 -y')).toMatchObject({ code: 0, stderr: '' })
    await expectCommitted(topic, ['later', 'later'])
    await expect(tx.commit()).rejects.toMatchObject({ kind: 'fatal' })
    expect((await cli('txn abort blocker -y')).stderr).toContain('must be Ongoing')
  })
})

describe('gRPC', () => {
  const commit = 'TRANSACTION_END_COMMIT'
  const isolationLevel = 'ISOLATION_LEVEL_READ_COMMITTED'
  const write = (topic: string, value: string) => ({
    topic,
    records: [{ value: Buffer.from(value) }],
  })
  const valuesOf = (batch: Message) =>
    (batch['records'] as Message[]).map(({ value }) => String(value))

  function stub(service: ServiceName, broker = 0): GrpcStub {
    const opened = new GrpcStub(grpcAddresses[broker]!, service)
    onTestFinished(() => opened[Symbol.dispose]())
    return opened
  }

  /** Resolves when the start and all steps are confirmed. */
  async function transact(name: string, steps: readonly object[], broker = 0) {
    const stream = stub('ProducerService', broker).bidiStream('Transact')
    stream.send(
      { start: { transactionalId: name, group: name } },
      ...steps.map((step) => ({ step })),
    )
    await stream.until('all confirmations', (frames) => frames[steps.length])
    return stream
  }

  it('exposes only committed steps, and aborts when the stream is cancelled', async () => {
    const topic = 'steps'
    await Promise.all([createTopic(topic), createTopic('steps-copy')])
    const step = (value: string, offset: number) => ({
      writes: [write(topic, value), write('steps-copy', value)],
      offsets: [{ topic, offset }],
    })
    const stream = await transact(topic, [
      { ...step('aborted', 1), end: 'TRANSACTION_END_ABORT' },
      step('a', 2),
      { ...step('b', 3), end: commit },
      step('open', 4),
    ])
    expect(stream.frames[3]).toMatchObject({
      lastOffsets: [{ topic, offset: '3' }, { offset: '3' }],
    })

    const consumer = stub('ConsumerService', 1)
    expect(valuesOf(await consumer.call('Fetch', { topic, isolationLevel }))).toEqual(['a', 'b'])
    const tail = consumer.serverStream('Tail', {
      topic,
      isolationLevel,
      position: { earliest: {} },
      untilEnd: true,
    })
    await tail.ended
    expect(tail.all('batch').flatMap(valuesOf)).toEqual(['a', 'b'])
    expect(
      await stub('MetadataService').call('ListOffsets', { topic, isolationLevel }),
    ).toMatchObject({ offsets: [{ offset: '5' }] })

    stream.call.cancel()
    await expectAborted(topic)
    expect(await values('steps-copy')).toEqual(['a', 'b'])
    expect(await client.admin.groups.offsets(topic)).toMatchObject([{ offset: 3n }])
  })

  it('commits the records of a stream without a group', async () => {
    const topic = 'groupless'
    const stream = stub('ProducerService').bidiStream('Transact')
    stream.send(
      { start: { transactionalId: topic } },
      { step: { writes: [write(topic, 'a')], end: commit } },
    )
    stream.call.end()
    expect(await stream.ended).toMatchObject({ code: 0 })
    await expectCommitted(topic, ['a'])
  })

  it('fences an older stream on another broker', async () => {
    const older = await transact('fenced', [{ writes: [write('fenced', 'older')] }])
    await transact('fenced', [{ writes: [write('fenced', 'newer')], end: commit }], 1)
    older.send({ step: { end: commit } })
    expect(await older.ended).toMatchObject({ code: 10, reason: 'PRODUCER_FENCED' })
    await expectCommitted('fenced', ['newer'])
  })

  it('rejects the offsets of a member that has left, together with its records', async () => {
    const topic = 'zombie'
    const stream = await transact(topic, [{ writes: [write(topic, 'input')], end: commit }])
    const consume = stub('ConsumerService').bidiStream('Consume')
    consume.send({
      start: {
        group: topic,
        topics: [topic],
        manualCommit: true,
        autoOffsetReset: { earliest: {} },
      },
    })
    const { member } = await consume.waitFor('batch')
    consume.call.end()
    await consume.ended
    stream.send({
      step: {
        writes: [write(topic, 'output')],
        offsets: [{ topic, offset: 1 }],
        member,
        end: commit,
      },
    })
    expect(await stream.ended).toMatchObject({ code: 10, reason: 'UNKNOWN_MEMBER_ID' })
    await expectAborted(topic)
    expect(await values(topic)).toEqual(['input'])
  })

  const start = { start: { transactionalId: 'invalid' } }
  it.each([
    ['start', [{ step: {} }]],
    ['start.transactional_id', [{ start: {} }]],
    ['start.group', [start, { step: { offsets: [{ topic: 't' }] } }]],
    ['step', [start, start]],
    ['step.end', [start, { step: { end: 7 } }]],
    ['step.writes', [start, { step: { writes: Array(1_001).fill(write('t', 'v')) } }]],
    ['step.writes.records', [start, { step: { writes: [{ topic: 't' }] } }]],
  ])('rejects an invalid %s', async (field, frames) => {
    const stream = stub('ProducerService').bidiStream('Transact')
    stream.send(...frames)
    expect(await stream.ended).toMatchObject({ code: 3, field })
  })

  it('aborts the transaction of a cancelled stream across a coordinator failover', async () => {
    const id = 'failover'
    const { transactions } = client.admin
    await transactions.fenceProducers([id])
    const coordinator = cluster.broker((await transactions.describe(id)).coordinator)
    const other = cluster.brokers.findIndex((broker) => broker !== coordinator)
    const stream = await transact(id, [{ writes: [write(id, 'open')] }], other)
    await coordinator.kill()
    stream.call.cancel()
    await expectAborted(id)
    await coordinator.start()
    for (const { name } of await client.admin.listTopics()) await waitForFullIsr(cluster, name)
  })

  it.skipIf(!isPrepared('python'))(
    'transform.py copies exactly once across a rebalance, its own crash and a broker failure',
    async () => {
      const topics = ['words', 'loud', 'louder']
      await Promise.all(topics.map((topic) => createTopic(topic, 3)))
      const startCopy = (instance: string) =>
        killedAfterTest(
          startExample(
            'python',
            ['transform', 'shouters', instance, ...topics],
            grpcAddresses.join(),
          ),
        )
      const nextCommit = ({ stdout }: ReturnType<typeof startCopy>) => once(stdout, 'data')
      const producer = client.producer()
      const expected: string[] = []
      const load = setInterval(() => {
        void producer.send({ topic: 'words', value: `w${expected.length}` })
        expected.push(`W${expected.length}`)
      }, 20)
      onTestFinished(() => clearInterval(load))

      const first = startCopy('1')
      await nextCommit(first)
      await nextCommit(startCopy('2'))
      first.kill('SIGKILL')
      const restarted = startCopy('1')
      await nextCommit(restarted)
      const { coordinator } = await client.admin.transactions.describe('shouters-1')
      await cluster.broker(coordinator).kill()
      const count = expected.length
      await expect.poll(async () => (await values('loud')).length, polling).toBeGreaterThan(count)
      clearInterval(load)
      await expectCommitted('loud', expected)
      await expectCommitted('louder', expected)
    },
  )
})
