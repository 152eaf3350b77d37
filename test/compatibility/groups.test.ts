// Consumer groups of third-party clients on three brokers: members share partitions, rebalance, and
// resume from committed offsets.
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, expect, it, onTestFailed, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import {
  type ClientFamily,
  consoleConsumer,
  type GroupMember,
  kafkajs,
  kcat,
  platformatic,
} from '../support/group-member.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { createReplicated } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'

const partitions = 4
const families = [
  kafkajs,
  platformatic('classic'),
  platformatic('consumer'),
  kcat,
  consoleConsumer('classic'),
  consoleConsumer('consumer'),
]
let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = await TestCluster.start({
    settings: {
      ...smallInternalTopics,
      'group.initial.rebalance.delay.ms': '100',
      'group.consumer.assignment.interval.ms': '0',
      'group.consumer.min.heartbeat.interval.ms': '500',
      'group.consumer.heartbeat.interval.ms': '500',
    },
  })
  client = await connect(cluster.bootstrap)
})

afterAll(async () => {
  await client[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

/** Produces one record per partition and returns their common offset. */
async function produceRound(topic: string): Promise<number> {
  await using producer = client.producer()
  const records = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }))
  const sent = await Promise.all(records.map((entry) => producer.send({ ...entry, value: 'x' })))
  return Number(sent[0]?.offset)
}

/**
 * Waits until `offset` is consumed in all partitions. Returns the indexes of the consuming members,
 * by partition.
 */
function consumersOf(offset: number, members: readonly GroupMember[]): Promise<number[][]> {
  return eventually(`the records at offset ${offset} are consumed`, () => {
    const consumers = Array.from({ length: partitions }, (_, partition) =>
      members.flatMap(({ read }, index) =>
        read
          .filter((entry) => entry.partition === partition && entry.offset === offset)
          .map(() => index),
      ),
    )
    return consumers.every((entry) => entry.length > 0) ? consumers : undefined
  })
}

it.each(families.filter(({ isAvailable }) => isAvailable))(
  '$name',
  async (family: ClientFamily) => {
    onTestFailed(() => console.error(cluster.report))
    const topic = `shared-${families.indexOf(family)}`
    await createReplicated(cluster, topic, partitions)
    const join = async () => {
      const member = await family.join({ bootstrap: cluster.bootstrap, group: topic, topic })
      onTestFinished(() => member.leave())
      return member
    }

    const first = await join()
    expect(await consumersOf(await produceRound(topic), [first])).toEqual([[0], [0], [0], [0]])

    const second = await join()
    await eventually('both members have partitions', async () => {
      const consumers = await consumersOf(await produceRound(topic), [first, second])
      return new Set(consumers.flat()).size === 2 || undefined
    })
    // Uncommitted records are redelivered during the rebalance, but nothing is duplicated after it.
    const shared = await consumersOf(await produceRound(topic), [first, second])
    expect(shared.map((consumers) => consumers.length)).toEqual([1, 1, 1, 1])

    await first.leave()
    // This round spans the rebalance, in which a member may rewind to its last commit.
    await consumersOf(await produceRound(topic), [second])
    expect(await consumersOf(await produceRound(topic), [second])).toEqual([[0], [0], [0], [0]])

    await second.leave()
    const missed = await produceRound(topic)
    const third = await join()
    await consumersOf(missed, [third])
    expect(third.read.map(({ offset }) => offset)).toEqual([missed, missed, missed, missed])
  },
)

it('a group migrates online between the classic and consumer protocols without duplicates', async () => {
  onTestFailed(() => console.error(cluster.report))
  const topic = 'changing'
  await createReplicated(cluster, topic, partitions)
  const members: GroupMember[] = []
  const join = async (family: ClientFamily) => {
    const member = await family.join({ bootstrap: cluster.bootstrap, group: topic, topic })
    onTestFinished(() => member.leave())
    members.push(member)
  }
  /** Waits until `count` members have partitions and each partition has exactly one consumer. */
  const waitForBalance = (count: number) =>
    eventually(`${count} members share the partitions`, async () => {
      const consumers = await consumersOf(await produceRound(topic), members)
      const isShared = consumers.every((entry) => entry.length === 1)
      return (isShared && new Set(consumers.flat()).size === count) || undefined
    })

  await join(kafkajs)
  await join(kafkajs)
  await waitForBalance(2)
  await join(platformatic('consumer'))
  await waitForBalance(3)
  await members[0]?.leave()
  await members[1]?.leave()
  await waitForBalance(1)
  await join(kafkajs)
  await waitForBalance(2)
  await members[2]?.leave()
  await waitForBalance(1)
})
