// Group administration with Kafka's consumer-groups tool.
import { connect } from '@naru/client'
import { Kafka } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { useAdminTools } from '../support/admin-tools.ts'
import { eventually } from '../support/eventually.ts'
import { kafkajs } from '../support/group-member.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { hasJavaTools } from '../support/java-tools.ts'
import { createReplicated } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'

const adminTool = useAdminTools()

const topic = 'orders'
const group = 'billing'
const records = 10
let cluster: TestCluster
/** A time between the first and the second half of the records. */
let middle: Date

const groups = (...args: string[]) =>
  adminTool('consumer-groups', ['--bootstrap-server', cluster.bootstrap, ...args])

async function produceHalf(): Promise<void> {
  await using client = await connect(cluster.bootstrap)
  await using producer = client.producer()
  for (let index = 0; index < records / 2; index++)
    await producer.send({ topic, partition: 0, value: 'x' })
}

/** The group's committed offset for the only partition. */
async function committed(): Promise<string | undefined> {
  const admin = new Kafka({ brokers: cluster.bootstrap.split(',') }).admin()
  await admin.connect()
  const [offsets] = await admin.fetchOffsets({ groupId: group, topics: [topic] })
  await admin.disconnect()
  return offsets?.partitions[0]?.offset
}

describe.skipIf(!hasJavaTools())('consumer-groups', () => {
  beforeAll(async () => {
    cluster = await TestCluster.start({ settings: smallInternalTopics })
    await createReplicated(cluster, topic, 1)
    await produceHalf()
    await new Promise((resolve) => setTimeout(resolve, 10))
    middle = new Date()
    await new Promise((resolve) => setTimeout(resolve, 10))
    await produceHalf()
  })

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]()
  })

  it('shows a group with its members', async () => {
    const member = await kafkajs.join({ bootstrap: cluster.bootstrap, group, topic })
    try {
      await eventually(
        'all records are consumed',
        () => member.read.length === records || undefined,
      )
      expect(await groups('--list', '--state')).toMatch(/^billing\s+Stable/m)
      expect(await groups('--describe', '--group', group, '--state')).toMatch(/Stable\s+1/)
      expect(await groups('--describe', '--group', group, '--members', '--verbose')).toMatch(
        /^billing\s+kafkajs-\S+\s+\/127\.0\.0\.1\s+kafkajs\s+1\s+-\s+orders:0/m,
      )
      await expect(groups('--delete', '--group', group)).resolves.toMatch(/GroupNotEmpty/)
    } finally {
      await member.leave()
    }
    expect(await groups('--describe', '--group', group)).toMatch(
      /^billing\s+orders\s+0\s+10\s+10\s+0/m,
    )
  })

  it.each([
    { mode: ['--to-earliest'], offset: 0 },
    { mode: ['--to-latest'], offset: records },
    { mode: ['--to-offset', '3'], offset: 3 },
    { mode: ['--shift-by', '4'], offset: 7 },
    { mode: ['--to-current'], offset: 7 },
    { mode: ['--by-duration', 'PT1H'], offset: 0 },
    { mode: ['--to-datetime'], offset: records / 2 },
  ])('resets offsets: $mode', async ({ mode, offset }) => {
    const datetime = mode[0] === '--to-datetime' ? [middle.toISOString()] : []
    const reset = ['--reset-offsets', '--group', group, '--topic', topic, ...mode, ...datetime]
    await groups(...reset, '--execute')
    expect(await committed()).toBe(String(offset))
  })

  it('deletes offsets and groups', async () => {
    const deletion = await groups('--delete-offsets', '--group', group, '--topic', topic)
    expect(deletion).toMatch(/orders\s+0\s+Successful/)
    expect(await groups('--delete', '--group', group)).toMatch(/successful|not exist/i)
    expect(await groups('--list')).not.toContain(group)
  })
})
