// The Naru consumer skips no records and commits all offsets across a coordinator failover.
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { fastHeartbeats, GroupReader } from '../support/group-reader.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { TestCluster } from '../support/test-cluster.ts'

const partitions = 4
const recordsPerRound = 200

let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = await TestCluster.start({
    settings: {
      ...smallInternalTopics,
      'group.consumer.assignment.interval.ms': '0',
      'group.consumer.min.heartbeat.interval.ms': '500',
      'group.consumer.heartbeat.interval.ms': '500',
    },
  })
  client = await connect(cluster.bootstrap)
})

afterAll(async () => {
  await client?.[Symbol.asyncDispose]()
  await cluster?.[Symbol.asyncDispose]()
})

it.each(['classic', 'consumer'] as const)(
  'a %s group survives coordinator failover',
  async (protocol) => {
    const topic = `orders-${protocol}`
    const group = `billing-${protocol}`
    await client.admin.createTopic(topic, { partitions })
    await using producer = client.producer()
    let written = 0
    const write = async () => {
      const numbers = Array.from({ length: recordsPerRound }, (_, index) => written + index)
      written += recordsPerRound
      await Promise.all(
        numbers.map((n) => producer.send({ topic, partition: n % partitions, value: `${n}` })),
      )
    }

    const options = {
      groupId: group,
      protocol,
      ...fastHeartbeats({ protocol }),
      autoCommitIntervalMs: 100,
    }
    const readers = [1, 2].map(() => new GroupReader(client, options, topic))
    const consumed = () => new Set(readers.flatMap(({ values }) => values))
    const waitForAllRecords = (phase: string) =>
      eventually(
        `${phase}: ${consumed().size} of ${written}`,
        () => consumed().size === written || undefined,
      )
    for (const reader of readers) {
      await reader.until(
        'half of the partitions',
        () => reader.partitions.length === partitions / 2,
      )
    }
    await write()
    await waitForAllRecords('before failover')

    const { coordinator } = await client.admin.groups.describe(group)
    await cluster.broker(coordinator).kill()
    await write()
    await waitForAllRecords('after failover')
    await cluster.startAll()
    await write()
    await waitForAllRecords('after restart')

    for (const reader of readers) await reader[Symbol.asyncDispose]()
    const lags = await client.admin.groups.lag(group)
    expect(lags.map(({ lag }) => lag)).toEqual(Array(partitions).fill(0n))
    // Only records that were uncommitted at a rebalance may be redelivered.
    const duplicates = readers.flatMap(({ values }) => values).length - written
    expect(duplicates).toBeLessThanOrEqual(2 * recordsPerRound)
  },
)
