// A rolling upgrade from the oldest supported commit, which is installed from the Git history.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { type Client, connect } from '@naru/client'
import { Kafka, logLevel } from 'kafkajs'
import { beforeAll, expect, it } from 'vitest'
import { AckRecorder, lightLoad } from '../support/ack-recorder.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { auditRecords } from '../support/record-audit.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { isExtended } from '../support/run-length.ts'
import { entryPointOf, hasHistory, oldestCommit } from './installed-commit.ts'
import { awaitInSync, latestLevel, levelOf } from './upgrade-steps.ts'

const oldestLevel = 5
const topic = 'orders'
const partitions = 3
const recordsPerStep = isExtended ? 1_000 : 150
const internalPartitions = isExtended ? '50' : '3'
const settings = {
  'log.segment.bytes': '1048576',
  'offsets.topic.num.partitions': internalPartitions,
  'transaction.state.log.num.partitions': internalPartitions,
}

let oldest: readonly string[]
const current = undefined

beforeAll(async () => {
  oldest = await entryPointOf(oldestCommit)
})

/** Writes one aborted and one committed record to a partition that `leader` leads. */
async function writeTransactions(client: Client, leader: ClusterBroker): Promise<void> {
  const assignments = [{ partition: 0, replicas: [...new Set([leader.id, 1, 2, 3])] }]
  await client.admin.createTopic('ledger', { assignments })
  const producer = client.producer({ transactionalId: 'billing' })
  const aborted = producer.transaction(async (tx) => {
    await tx.send({ topic: 'ledger', value: 'aborted' })
    throw new Error('declined')
  })
  await expect(aborted).rejects.toThrow('declined')
  await producer.transaction(async (tx) => {
    await tx.send({ topic: 'ledger', value: 'paid' })
  })
}

/** Replaces a broker with the old code, which must exit without touching a log. */
async function startOldest(broker: ClusterBroker) {
  await broker.kill()
  const logFiles = () =>
    globSync(join(broker.dataDirectory, '*-[0-9]*/*')).map((file) => [
      file,
      crc32(readFileSync(file)),
    ])
  const before = logFiles()
  broker.entryPoint = oldest
  broker.launch()
  const code = await broker.waitForExit(60_000)
  expect(before).not.toEqual([])
  expect(logFiles()).toEqual(before)
  return `status ${code}: ${broker.process.tail}`
}

/** Starts a group member that commits as it reads. Returns the positions that it has seen. */
async function startGroupMember(bootstrap: string): Promise<Set<string> & AsyncDisposable> {
  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: 'billing', retry: { retries: 20 } })
  const seen = new Set<string>()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachBatch: async ({ batch }) => {
      for (const { offset } of batch.messages) seen.add(`${batch.partition}@${offset}`)
    },
  })
  return Object.assign(seen, { [Symbol.asyncDispose]: () => consumer.disconnect() })
}

it.runIf(hasHistory)(
  'rolls forward, back and forward under load, finalizes, and then rejects the old code',
  async () => {
    await using cluster = await prepareCluster({ settings })
    const [first, second, third] = cluster.brokers as [ClusterBroker, ClusterBroker, ClusterBroker]
    for (const broker of cluster.brokers) broker.entryPoint = oldest
    await cluster.startAll()
    await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
    await client.admin.createTopic(topic, { partitions, replicas: 3 })
    const recorder = new AckRecorder(client, { topic, partitions, ...lightLoad })
    recorder.start()
    await using seen = await startGroupMember(cluster.bootstrap)
    const upgrade = () => naru(['cluster', 'upgrade', '--yes', '-b', first.bootstrap])
    let restarts = 0
    const roll = async (
      broker: ClusterBroker,
      version: typeof oldest | undefined,
      how: 'stop' | 'kill' = 'stop',
    ) => {
      await broker[how]()
      broker.entryPoint = version
      await broker.start()
      await awaitInSync(broker)
      // Makes the restarted broker lead, and forward a command to or receive one as the controller.
      await using direct = await connect(broker.bootstrap, { requestTimeoutMs: 60_000 })
      await direct.admin.partitions.elect('preferred', null)
      await direct.admin.createTopic(`created-${++restarts}`, { partitions: 1, replicas: 3 })
      await recorder.until(recorder.acknowledged + recordsPerStep)
    }

    await recorder.until(recordsPerStep)
    await writeTransactions(client, third)
    await roll(first, current)
    await roll(second, current)
    expect((await upgrade()).stderr).toMatch(/supports 1 to 5/)
    await roll(third, current)
    expect(await levelOf(client)).toBe(oldestLevel)

    // After SIGKILL, the old code has to replay the journal that the current code wrote.
    await roll(second, oldest, 'kill')
    await roll(third, oldest)
    await roll(second, current, 'kill')
    await roll(third, current)
    expect(await upgrade()).toMatchObject({ code: 0 })
    await eventually(
      'the level is final',
      async () => (await levelOf(client)) === latestLevel || undefined,
    )

    expect(await startOldest(third)).toMatch(
      /^status [12]: .*(newer version of Naru|levels 1 to 5)/s,
    )
    await roll(third, current, 'kill')

    const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_committed' } as const
    const ledger = await Array.fromAsync(client.consume('ledger', options))
    expect(ledger.map(({ value }) => String(value))).toEqual(['paid'])
    const acks = await recorder.stop()
    expect(await auditRecords(cluster.bootstrap, topic, acks)).toEqual([])
    await eventually(
      'the group has read every record',
      () => seen.size === recorder.acknowledged || undefined,
    )
    console.log(`${recorder.acknowledged} records acknowledged across ${restarts} restarts`)
  },
  600_000,
)
