// The Naru consumer with follower fetching (KIP-392) and leader epochs (KIP-320): it selects the
// right replica and delivers every record once and in order.
import { type Client, type ConsumedRecord, connect } from '@naru/client'
import { beforeEach, expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { useProxiedRacks } from '../support/proxied-racks.ts'
import { rackOf } from '../support/racks.ts'
import { RecordedFetches } from '../support/recorded-fetches.ts'
import { leaderOf, partitionsOf, waitForFullIsr } from '../support/replicated-topic.ts'
import type { TestCluster } from '../support/test-cluster.ts'

const { clusterWith, proxyOf } = useProxiedRacks()
const portOf = (broker: ClusterBroker) => proxyOf(broker).port
let topicCount = 0
let topic: string

beforeEach(() => {
  topic = `near-${++topicCount}`
})

/** Produces records whose value equals their offset. */
class SequenceProducer {
  readonly #client: Client
  #next = 0

  constructor(client: Client) {
    this.#client = client
  }

  async produce(count: number): Promise<void> {
    const producer = this.#client.producer()
    const sent = Array.from({ length: count }, () =>
      producer.send({ topic, value: String(this.#next++) }),
    )
    await Promise.all(sent)
  }
}

/** Consumes continuously and records its Fetch requests. */
class RecordingConsumer implements AsyncDisposable {
  readonly fetches = new RecordedFetches()
  readonly values: number[] = []
  readonly #shutdown = new AbortController()
  readonly #loop: Promise<void>
  #failure: unknown

  constructor(bootstrap: string, rack: string | undefined) {
    this.#loop = this.#read(bootstrap, rack).catch((error: unknown) => {
      this.#failure = error
    })
  }

  /** Waits for `count` records and asserts their order. */
  async until(count: number): Promise<void> {
    await eventually(`a consumer has ${count} records`, async () => {
      if (this.#failure !== undefined) throw this.#failure
      return this.values.length >= count || undefined
    })
    expect(this.values).toEqual(Array.from({ length: count }, (_, index) => index))
  }

  /** The fetches sent to a broker at or after an offset. */
  fetchesTo(broker: ClusterBroker, from = 0n) {
    return this.fetches.all.filter(({ port, offset }) => port === portOf(broker) && offset >= from)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#shutdown.abort()
    await this.#loop
  }

  async #read(bootstrap: string, rack: string | undefined): Promise<void> {
    const { transport } = this.fetches
    await using client = await connect(bootstrap, { transport })
    const { signal } = this.#shutdown
    const options = { from: 'earliest', signal, ...(rack !== undefined && { rack }) } as const
    for await (const { value, offset } of client.consume(topic, options)) {
      this.values.push(numberOf(value, offset))
    }
  }
}

function numberOf(value: ConsumedRecord['value'], offset: bigint): number {
  const number = Number(value?.toString())
  expect(BigInt(number)).toBe(offset)
  return number
}

const epochOf = async (cluster: TestCluster) =>
  (await partitionsOf(cluster, topic))?.[0]?.leaderEpoch ?? -1

it('naru consume --rack fetches from the rack-local replica', async () => {
  const cluster = await clusterWith(topic)
  await using client = await connect(cluster.bootstrap)
  await new SequenceProducer(client).produce(20)
  const leader = await leaderOf(cluster, topic)
  const [local, remote] = cluster.others(leader) as [ClusterBroker, ClusterBroker]
  const args = ['consume', topic, '-e', '-f', '%v ', '-b', cluster.bootstrap, '--rack']
  const expected = Array.from({ length: 20 }, (_, index) => `${index} `).join('')
  const bytesFrom = (broker: ClusterBroker) => proxyOf(broker).downstream.bytes
  for (const [rack, usesFollower] of [
    [rackOf(local), true],
    [rackOf(leader), false],
    ['elsewhere', false],
  ] as const) {
    const before = { local: bytesFrom(local), remote: bytesFrom(remote) }
    expect(await naru([...args, rack])).toMatchObject({ code: 0, stdout: expected })
    expect(bytesFrom(local) > before.local).toBe(usesFollower)
    expect(bytesFrom(remote)).toBe(before.remote)
  }
})

it('fetches from the rack-local follower, and from the leader only while that is down', async () => {
  const cluster = await clusterWith(topic)
  await using client = await connect(cluster.bootstrap)
  const producer = new SequenceProducer(client)
  const leader = await leaderOf(cluster, topic)
  const [local, remote] = cluster.others(leader) as [ClusterBroker, ClusterBroker]
  await producer.produce(20)
  await using consumer = new RecordingConsumer(cluster.bootstrap, rackOf(local))
  await consumer.until(20)
  const epoch = await epochOf(cluster)
  const expected = { rackId: rackOf(local), currentLeaderEpoch: epoch }
  // The leader received one fetch and redirected it; the follower served all records.
  expect(consumer.fetchesTo(leader)).toEqual([{ ...expected, port: portOf(leader), offset: 0n }])
  expect(consumer.fetchesTo(local)[0]).toEqual({ ...expected, port: portOf(local), offset: 0n })

  await local.kill()
  await producer.produce(20)
  await consumer.until(40)
  expect(consumer.fetchesTo(leader).at(-1)).toMatchObject({ rackId: '' })
  await local.start()
  await waitForFullIsr(cluster, topic)
  await eventually('the consumer returns to the follower', async () =>
    consumer.fetchesTo(local, 40n).length > 0 ? true : undefined,
  )
  await producer.produce(20)
  await consumer.until(60)
  expect(consumer.fetchesTo(local, 59n)).not.toEqual([])
  expect(consumer.fetchesTo(remote)).toEqual([])
})

it.each(['in the rack of a follower', 'without a rack'] as const)(
  'a consumer %s resumes in the next leader epoch',
  async (placement) => {
    const cluster = await clusterWith(topic)
    await using client = await connect(cluster.bootstrap)
    const producer = new SequenceProducer(client)
    const leader = await leaderOf(cluster, topic)
    const [local] = cluster.others(leader) as [ClusterBroker]
    await producer.produce(20)
    const rack = placement === 'without a rack' ? undefined : rackOf(local)
    await using consumer = new RecordingConsumer(cluster.bootstrap, rack)
    await consumer.until(20)
    const before = await epochOf(cluster)
    expect(consumer.fetches.all.map(({ currentLeaderEpoch }) => currentLeaderEpoch)).toEqual(
      consumer.fetches.all.map(() => before),
    )
    await leader.kill()
    await leaderOf(cluster, topic)
    await producer.produce(20)
    await consumer.until(40)
    await producer.produce(20)
    await consumer.until(60)
    const epochs = consumer.fetches.all.map(({ currentLeaderEpoch }) => currentLeaderEpoch)
    expect(epochs.at(-1)).toBeGreaterThan(before)
    expect(epochs).toEqual(epochs.toSorted((a, b) => a - b))
  },
)
