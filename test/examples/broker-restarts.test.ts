// Groups and queues of the Python and Go libraries, while every broker restarts under traffic.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type Client, connect, isUnderReplicated } from '@naru/client'
import { expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { exampleEnvironment, isPrepared } from '../support/example-programs.ts'
import { run } from '../support/run.ts'
import { isExtended } from '../support/run-length.ts'
import { root } from '../support/sources.ts'
import { TestCluster } from '../support/test-cluster.ts'

const languages = (['python', 'go'] as const).filter(isPrepared)
const groups = languages.map((language) => `${language}-group`)
const queues = languages.map((language) => `${language}-queue`)
const topic = 'jobs'
const stops = isExtended ? (['stop', 'kill'] as const) : (['stop'] as const)
/** Keeps the workers busy, without a backlog that would take long to finish on a slow machine. */
const maxBacklog = 16
const settings = {
  // A broker that loses its lease while it loads gRPC on a busy machine closes its connections.
  'broker.session.timeout.ms': '10000',
  'group.consumer.min.heartbeat.interval.ms': '200',
  'group.consumer.heartbeat.interval.ms': '200',
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}

/** Starts two members of each group and queue. `handled` has a line for each call of a handler. */
async function startMembers(directory: string, brokers: string) {
  const binary = join(directory, 'member')
  const build = ['-C', join(root, 'clients/go'), 'build', '-o', binary, './testdata/member']
  if (isPrepared('go')) await run('go', build, { timeoutMs: 900_000 })
  const script = join(root, 'clients/python/tests/member.py')
  const handled: string[] = []
  const children = [...languages, ...languages].map((language) => {
    const [program, ...args] = language === 'go' ? [binary] : ['python', script]
    const child = spawn(program, [...args, topic, `${language}-group`, `${language}-queue`], {
      env: exampleEnvironment(brokers),
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    createInterface(child.stdout).on('line', (line) => handled.push(line))
    return child
  })
  return { children, handled }
}

function until(description: string, isMet: () => boolean | Promise<boolean>) {
  return eventually(description, async () => (await isMet()) || undefined)
}

async function isBalanced({ admin }: Client, group: string): Promise<boolean> {
  const view = await admin.groups.describe(group).catch(() => undefined)
  return view?.members.length === 2 && view.state === 'Stable'
}

it.skipIf(languages.length === 0)('handles each record once in a rolling restart', async () => {
  await using cluster = await TestCluster.prepare({ settings })
  const brokers = (await cluster.enableGrpc()).join()
  await cluster.startAll()
  await using client = await connect(cluster.bootstrap)
  await using producer = client.producer()
  await client.admin.createTopic(topic, { partitions: 2, replicas: 3 })
  const { children, handled } = await startMembers(cluster.directory, brokers)
  for (const group of groups) await until(`${group} is stable`, () => isBalanced(client, group))
  const expected: string[] = []
  const writes: Promise<unknown>[] = []
  const send = (value: string) => {
    writes.push(producer.send({ topic, partition: writes.length % 2, value }))
    expected.push(...[...groups, ...queues].map((name) => `${name} ${value}`))
  }
  const hasAll = () => new Set(handled).size === expected.length
  send('slow')
  await until('the slow record has started', hasAll)

  using traffic = setInterval(() => {
    const jobCount = handled.filter((line) => line.includes('-queue')).length
    if (writes.length - jobCount / queues.length < maxBacklog) send(`${writes.length}`)
  }, 20)
  for (const [how, broker] of stops.flatMap((how) =>
    cluster.brokers.map((b) => [how, b] as const),
  )) {
    await broker[how]()
    await broker.start()
    await until('all replicas are in sync', async () => {
      const topics = await client.admin.listTopics()
      return !topics.some(({ partitions }) => partitions.some(isUnderReplicated))
    })
  }
  clearInterval(traffic)
  await Promise.all(writes)
  for (const { stdin } of children) stdin.end()
  await until('all records are handled', hasAll)
  for (const name of [...groups, ...queues])
    await until(`${name} has no lag`, async () =>
      (await client.admin.groups.lag(name)).every(({ lag }) => lag === 0n),
    )
  expect(handled.filter((line, index) => handled.indexOf(line) < index)).toEqual([])
})
