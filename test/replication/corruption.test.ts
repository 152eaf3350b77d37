// A corrupt batch is never served or replicated, and is repaired from another replica. A replica
// that has lost its end is not elected.
import { rmSync, truncateSync } from 'node:fs'
import { basename, join } from 'node:path'
import { inspect } from 'node:util'
import { connect } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { Kafka, logLevel } from 'kafkajs'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { flipBit, removeLog, segmentsOf, truncateTail } from '../support/corruption.ts'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { enableHttp, waitForProbe } from '../support/probes.ts'
import {
  createReplicated,
  divergentReplicas,
  leaderOf,
  partitionsOf,
  waitForFullIsr,
} from '../support/replicated-topic.ts'
import { prepareCluster, startCluster } from '../support/reported-cluster.ts'
import { fetch } from '../support/requests.ts'
import type { TestCluster } from '../support/test-cluster.ts'

const settings = { 'log.segment.bytes': String(1 << 20) }
const fetchVersion = 12
const topic = 'stored'
const name = `${topic}-0`

/** Produces several segments of records with a third-party client. */
async function write(cluster: TestCluster, topicName: string, count = 200): Promise<void> {
  const kafka = new Kafka({ brokers: cluster.bootstrap.split(','), logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  await producer.connect()
  for (let first = 0; first < count; first += 5) {
    const messages = Array.from({ length: 5 }, (_, index) => ({ value: textOf(first + index) }))
    await producer.send({ topic: topicName, messages })
  }
  await producer.disconnect()
}

function textOf(number: number): string {
  return `${number} `.repeat(20_000).slice(0, 20_000)
}

/** Returns the offsets whose records differ from those produced, and any count mismatch. */
async function findMismatches(
  cluster: TestCluster,
  topicName: string,
  count = 200,
): Promise<string[]> {
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 30_000 })
  const mismatches: string[] = []
  let next = 0
  for await (const { offset, value } of client.consume(topicName, {
    from: 'earliest',
    untilEnd: true,
  })) {
    if (offset !== BigInt(next) || String(value) !== textOf(next)) mismatches.push(`${offset}`)
    next++
  }
  return next === count ? mismatches : [...mismatches, `${next} of ${count}`]
}

async function elect(cluster: TestCluster, broker: ClusterBroker): Promise<void> {
  await eventually(`broker ${broker.id} leads`, async () => {
    await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
    await client.admin.partitions.elect('preferred', [{ topic, partition: 0 }])
    return (await leaderOf(cluster, topic)) === broker || undefined
  })
}

/** Restarts the broker to empty its journal, so that replay cannot repair the corruption. */
async function drainJournal(cluster: TestCluster, broker: ClusterBroker): Promise<void> {
  await broker.stop()
  await broker.start()
  await waitForFullIsr(cluster, topic)
}

async function expectRepairAfter(stopMethod: 'stop' | 'kill'): Promise<void> {
  await using cluster = await startCluster({ settings })
  await createReplicated(cluster, topic, 1)
  await write(cluster, topic)
  const corrupted = await leaderOf(cluster, topic)
  await drainJournal(cluster, corrupted)
  await corrupted[stopMethod]()
  flipBit(segmentsOf(corrupted, name)[0] as string)
  await corrupted.start()
  await waitForFullIsr(cluster, topic)
  await elect(cluster, corrupted)

  expect(await findMismatches(cluster, topic)).toEqual([])
  await waitForFullIsr(cluster, topic)
  expect(await divergentReplicas(cluster, topic)).toEqual([])
  expect(corrupted.report).toContain('log-repaired')
  // The next startup finds no corruption.
  await corrupted.kill()
  await corrupted.start()
  await waitForFullIsr(cluster, topic)
  await elect(cluster, corrupted)
  expect(await findMismatches(cluster, topic)).toEqual([])
}

it('a leader corrupted after a kill is repaired', () => expectRepairAfter('kill'))

it('a leader corrupted after a stop is repaired', () => expectRepairAfter('stop'))

it('a leader that detects corruption while serving a lagging follower repairs its log', async () => {
  await using cluster = await startCluster({ settings })
  await createReplicated(cluster, topic, 1)
  const leader = await leaderOf(cluster, topic)
  const [lagging] = cluster.others(leader) as [ClusterBroker]
  await createReplicated(cluster, 'other', 6)
  await lagging.kill()
  await write(cluster, topic)
  await write(cluster, 'other')
  flipBit(segmentsOf(leader, name)[1] as string)

  await lagging.start()
  await waitForFullIsr(cluster, 'other')
  await eventually('the log is repaired', () => leader.report.includes('log-repaired') || undefined)
  expect(await leaderOf(cluster, topic)).toBe(leader)
  await waitForFullIsr(cluster, topic)
  expect(await divergentReplicas(cluster, topic)).toEqual([])
  expect(await divergentReplicas(cluster, 'other')).toEqual([])
  expect(await findMismatches(cluster, topic)).toEqual([])
})

async function expectNoElectionAfter(corrupt: typeof removeLog): Promise<void> {
  await using cluster = await startCluster({ settings })
  await createReplicated(cluster, topic, 1)
  const leader = await leaderOf(cluster, topic)
  const [lagging, corrupted] = cluster.others(leader) as [ClusterBroker, ClusterBroker]
  await lagging.kill()
  await write(cluster, topic)
  await corrupted.stop()
  await leader.kill()
  corrupt(corrupted, name)

  // The last ISR member is down. The eligible leader replica restarts, but has lost records.
  await Promise.all([corrupted.start(), lagging.start()])
  await eventually('the partition is leaderless', async () => {
    const [partition] = (await partitionsOf(cluster, topic)) ?? []
    return partition?.leaderId === -1 || undefined
  })
  await leader.start()
  await waitForFullIsr(cluster, topic)
  expect(await findMismatches(cluster, topic)).toEqual([])
  expect(await divergentReplicas(cluster, topic)).toEqual([])
}

it('a replica that lost its log tail is not elected and truncates no other replica', () =>
  expectNoElectionAfter(truncateTail))

it('a replica that lost its log is not elected and truncates no other replica', () =>
  expectNoElectionAfter(removeLog))

it('a corrupt sole replica serves intact batches and returns CORRUPT_MESSAGE for the rest', async () => {
  await using cluster = await startCluster({ size: 1, settings })
  const [broker] = cluster.brokers as [ClusterBroker]
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
  await client.admin.createTopic(topic, { partitions: 1, replicas: 1 })
  await write(cluster, topic)
  await broker.stop()
  await enableHttp([broker])
  await cluster.enableGrpc()
  const corruptOffset = flipBit(segmentsOf(broker, name)[0] as string)
  await broker.start()
  const read = async (fetchOffset: bigint) => {
    const response = await broker.request(apis.fetch, fetchVersion, fetch([{ topic, fetchOffset }]))
    return response?.responses[0]?.partitions[0]
  }
  await eventually('the fetch fails with CORRUPT_MESSAGE', async () => {
    const response = await read(corruptOffset)
    return response?.errorCode === kafkaErrors.CORRUPT_MESSAGE.code || undefined
  })
  const before = await read(0n)
  expect(before?.errorCode).toBe(kafkaErrors.NONE.code)
  expect(before?.records?.length).toBeGreaterThan(100_000)
  expect((await read(corruptOffset + 5n))?.errorCode).toBe(kafkaErrors.NONE.code)
  await write(cluster, topic, 5)
  const symptom = `cannot repair damaged offsets ${corruptOffset} to ${corruptOffset + 4n} of ${name}`
  expect(inspect(await client.admin.partitions.explain({ topic, partition: 0 }))).toContain(symptom)
  expect(await waitForProbe(broker, '/healthz/cluster', 503)).toContain(symptom)
  const metrics = await waitForProbe(broker, '/metrics')
  expect(metrics).toContain('naru_damaged_logs 1')
  expect(metrics).toContain('naru_log_dir_scrub_progress_ratio{dir=')
})

async function offsetsOf(cluster: TestCluster): Promise<number[]> {
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 30_000 })
  const records = await Array.fromAsync(client.consume(topic, { from: 'earliest', untilEnd: true }))
  return records.map(({ offset }) => Number(offset))
}

/** Stops all brokers, applies `change` to each, and starts them again. */
async function whileStopped<T>(cluster: TestCluster, change: (broker: ClusterBroker) => T) {
  await Promise.all(cluster.brokers.map((broker) => broker.stop()))
  const results = cluster.brokers.map(change)
  await Promise.all(cluster.brokers.map((broker) => broker.start()))
  return results[0] as T
}

const repair = (cluster: TestCluster, ...args: string[]) =>
  naru(['storage', 'repair', '--bootstrap', cluster.bootstrap, ...args])

const written = Array.from({ length: 200 }, (_, offset) => offset)

it('an operator gives up a batch that no replica has, once all of them run', async () => {
  await using cluster = await prepareCluster({ settings })
  await cluster.enableGrpc()
  await cluster.startAll()
  await createReplicated(cluster, topic, 1)
  await write(cluster, topic)
  expect((await repair(cluster, `${topic}:0`, '--yes')).stderr).toContain('No records')
  const lost = Number(
    await whileStopped(cluster, (it) => flipBit(segmentsOf(it, name)[0] as string)),
  )
  await waitForFullIsr(cluster, topic)
  await expect(offsetsOf(cluster)).rejects.toThrow('CORRUPT_MESSAGE')

  const [absent] = cluster.others(await leaderOf(cluster, topic)) as [ClusterBroker]
  await absent.stop()
  const rejection = await repair(cluster, `${topic}:0`, '--yes')
  expect(rejection.stderr).toContain(`broker ${absent.id} may have it, but is unavailable`)
  await absent.start()
  await waitForFullIsr(cluster, topic)

  const plan = `give up offsets ${lost} to ${lost + 4} of ${topic}:0`
  const dryRun = await repair(cluster, `${topic}:0`, '--dry-run')
  expect(dryRun.stdout).toContain(plan)
  expect(dryRun.stderr).toMatch(/compacted topic.*transaction/s)
  expect((await repair(cluster, `${topic}:0`)).stderr).toContain('confirmation is required')
  expect(await repair(cluster, `${topic}:0`, '--yes')).toMatchObject({ code: 0 })
  const kept = written.filter((offset) => offset < lost || offset > lost + 4)
  expect(await offsetsOf(cluster)).toEqual(kept)
  expect(await divergentReplicas(cluster, topic)).toEqual([])
})

it('a loss can be given up once a dead broker is moved out of the partition', async () => {
  await using cluster = await prepareCluster({ settings })
  await cluster.enableGrpc()
  await cluster.startAll()
  await createReplicated(cluster, topic, 1)
  await write(cluster, topic)
  const lost = Number(
    await whileStopped(cluster, (it) => flipBit(segmentsOf(it, name)[0] as string)),
  )
  await waitForFullIsr(cluster, topic)
  const dead = await leaderOf(cluster, topic)
  await dead.kill()
  const survivors = cluster.others(dead).map(({ id }) => id)
  await eventually('the repair is refused', async () => {
    const { stderr } = await repair(cluster, `${topic}:0`, '--yes')
    return stderr.includes(`broker ${dead.id} may have it`) || undefined
  })

  const move = ['partition', 'move', `${topic}:0`, '--to', survivors.join(',')]
  expect(await naru([...move, '--bootstrap', cluster.bootstrap])).toMatchObject({ code: 0 })
  expect(await repair(cluster, `${topic}:0`, '--yes')).toMatchObject({ code: 0 })
  const kept = written.filter((offset) => offset < lost || offset > lost + 4)
  expect(await offsetsOf(cluster)).toEqual(kept)

  await dead.start()
  await waitForFullIsr(cluster, topic)
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 30_000 })
  await client.admin.partitions.reassign({ topic, partition: 0 }, [dead.id, ...survivors])
  await elect(cluster, dead)
  expect(await offsetsOf(cluster)).toEqual(kept)
})

it('transactions keep their outcome and their producer when their markers are lost', async () => {
  await using cluster = await prepareCluster({ settings })
  await cluster.enableGrpc()
  await cluster.startAll()
  await createReplicated(cluster, topic, 1)
  const brokers = cluster.bootstrap.split(',')
  const kafka = new Kafka({
    brokers,
    logLevel: logLevel.NOTHING,
    retry: { retries: 20, maxRetryTime: 1_000 },
  })
  const producer = kafka.producer({ transactionalId: 'writer', maxInFlightRequests: 1 })
  await producer.connect()
  await using _ = { [Symbol.asyncDispose]: () => producer.disconnect() }
  const transact = async (end: 'commit' | 'abort') => {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value: end }] })
    await transaction[end]()
  }
  const committedOffsets = async () => {
    await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 30_000 })
    const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_committed' } as const
    const records = await Array.fromAsync(client.consume(topic, options))
    return records.map(({ offset }) => Number(offset))
  }
  const expectVisible = (offsets: number[]) =>
    eventually(
      `consumers read ${offsets}`,
      async () => String(await committedOffsets()) === String(offsets) || undefined,
    )
  // The records are at 0, 2 and 4, and the markers at 1, 3 and 5.
  for (const end of ['commit', 'abort', 'commit'] as const) await transact(end)
  await expectVisible([0, 4])
  await write(cluster, topic, 5)
  const visible = [0, 4, 6, 7, 8, 9, 10]
  await expectVisible(visible)
  await whileStopped(cluster, (broker) => {
    for (const offset of [1n, 3n, 5n]) flipBit(segmentsOf(broker, name)[0] as string, offset)
  })
  await waitForFullIsr(cluster, topic)

  const { stdout } = await repair(cluster, `${topic}:0`, '--dry-run')
  expect(stdout.match(/\d+ to \d+/g)).toEqual(['1 to 1', '3 to 3', '5 to 5'])
  expect(await repair(cluster, `${topic}:0`, '--yes')).toMatchObject({ code: 0 })
  expect(await committedOffsets()).toEqual(visible)

  // A new replica knows only what the log says.
  const [partition] = (await partitionsOf(cluster, topic)) ?? []
  const rebuilt = cluster.brokers.find(
    ({ id }) => id === partition?.replicaNodes[0],
  ) as ClusterBroker
  await rebuilt.stop()
  removeLog(rebuilt, name)
  await rebuilt.start()
  await waitForFullIsr(cluster, topic)
  await elect(cluster, rebuilt)
  await transact('commit')
  await expectVisible([...visible, 11])
  expect(await divergentReplicas(cluster, topic)).toEqual([])
})

it('a group coordinator loads once the damage to its topic is given up', async () => {
  const oneLog = { ...settings, 'offsets.topic.num.partitions': '1' }
  await using cluster = await prepareCluster({ size: 1, settings: oneLog })
  await cluster.enableGrpc()
  await cluster.startAll()
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 30_000 })
  await client.admin.createTopic(topic, { partitions: 1, replicas: 1 })
  const groups = ['a', 'b', 'c', 'd', 'e']
  for (const group of groups)
    await client.admin.groups.resetOffsets(group, { to: 'latest', topics: [{ topic }] })
  const [broker] = cluster.brokers as [ClusterBroker]
  await whileStopped(cluster, () => {
    flipBit(segmentsOf(broker, '__consumer_offsets-0')[0] as string)
    // Without its own copy of the state, the coordinator must read the log.
    rmSync(join(broker.dataDirectory, '__cluster_metadata/coordinators'), {
      recursive: true,
      force: true,
    })
  })
  await eventually(
    'the damage is found',
    () => broker.report.includes('log-unrepairable') || undefined,
  )
  expect(await repair(cluster, '__consumer_offsets:0', '--yes')).toMatchObject({ code: 0 })
  const offsets = await Promise.all(groups.map((group) => client.admin.groups.offsets(group)))
  expect(offsets.map(({ length }) => length)).toEqual([1, 1, 0, 1, 1])
})

it('a log whose first segments were removed from every replica starts after them', async () => {
  await using cluster = await startCluster({ settings })
  await createReplicated(cluster, topic, 1)
  await write(cluster, topic)
  const start = await whileStopped(cluster, (broker) => {
    const [first, second, third] = segmentsOf(broker, name) as [string, string, string]
    for (const segment of [first, second]) rmSync(segment)
    return Number(basename(third, '.log'))
  })
  const isLogged = () => cluster.brokers.some(({ report }) => report.includes('log-start-lost'))
  await eventually('the event is logged', () => isLogged() || undefined)
  expect(await offsetsOf(cluster)).toEqual(written.slice(start))
})

it('health names a log whose identity is damaged', async () => {
  await using cluster = await startCluster({ size: 1, settings })
  const [broker] = cluster.brokers as [ClusterBroker]
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
  await client.admin.createTopic(topic, { partitions: 1, replicas: 1 })
  await write(cluster, topic, 5)
  await broker.stop()
  await enableHttp([broker])
  truncateSync(join(segmentsOf(broker, name)[0] as string, '../partition.metadata'))
  await broker.start()
  const symptom = `keeps ${name} offline for lack of a valid partition.metadata`
  expect(await waitForProbe(broker, '/healthz/cluster', 503)).toContain(symptom)
})

it('health names the command that lists all damaged logs', async () => {
  await using cluster = await startCluster({ size: 1, settings })
  const [broker] = cluster.brokers as [ClusterBroker]
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 20_000 })
  await client.admin.createTopic(topic, { partitions: 13, replicas: 1 })
  const producer = client.producer()
  for (let partition = 0; partition < 13; partition++)
    for (const value of 'abc') await producer.send({ topic, partition, value: value.repeat(100) })
  await broker.stop()
  const segmentOf = (partition: number) => segmentsOf(broker, `${topic}-${partition}`)[0] as string
  for (let partition = 0; partition < 6; partition++) {
    flipBit(segmentOf(partition))
    truncateSync(join(segmentOf(6 + partition), '../partition.metadata'))
  }
  await broker.start()
  const run = (command: string) => naru([...command.split(' '), '--bootstrap', cluster.bootstrap])
  // A read finds the damage sooner than the scrubber does.
  const partitions = [0, 1, 2, 3, 4, 5].map((partition) => ({ topic, partition, fetchOffset: 0n }))
  const health = await eventually('health counts the further log', async () => {
    for (const partition of partitions)
      await broker.request(apis.fetch, fetchVersion, fetch([partition]))
    const { stdout } = await run('cluster health')
    return stdout.includes('1 more log') ? stdout : undefined
  })
  const command = 'partition list --damaged'
  expect(health).toContain(`1 more log (\`naru ${command}`)
  expect(health).toContain(`and more (\`naru ${command}`)
  const names = Array.from({ length: 12 }, (_, partition) => `${topic}:${partition}\n`)
  expect((await run(`${command} --format name`)).stdout).toBe(names.join(''))
})
