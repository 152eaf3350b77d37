// Follower fetching (KIP-392), tested over raw sockets to observe which broker serves each fetch.
import { kafkaErrors } from '@naru/model'
import { apis, type ResponseOf } from '@naru/protocol'
import { batchesOf, readBatchHeader } from '@naru/records'
import { afterAll, beforeEach, expect, it, onTestFailed } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { rackOf, startRackAwareCluster } from '../support/racks.ts'
import {
  createReplicated,
  leaderOf,
  partitionsOf,
  waitForFullIsr,
} from '../support/replicated-topic.ts'
import { batch, fetch, produce } from '../support/requests.ts'
import type { TestCluster } from '../support/test-cluster.ts'
import { WireClient } from '../support/wire-client.ts'

/** The last version that identifies topics by name. */
const fetchVersion = 12
const produceVersion = 9
/** Longer than any expected wait in these tests. */
const longWaitMs = 60_000
const { NONE, NOT_LEADER_OR_FOLLOWER, OFFSET_NOT_AVAILABLE } = kafkaErrors
const { FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH } = kafkaErrors

type PartitionData = ResponseOf<typeof apis.fetch>['responses'][number]['partitions'][number]

interface FetchOptions {
  readonly fetchOffset?: bigint
  readonly rackId?: string
  readonly maxWaitMs?: number
  readonly currentLeaderEpoch?: number
  readonly isolationLevel?: number
}

let cluster: TestCluster
/** Each test has its own topic. */
let topic: string
let topicCount = 0

beforeEach(async () => {
  topic = `near-${topicCount++}`
  if (cluster === undefined) {
    cluster = await startRackAwareCluster(topic)
    return
  }
  onTestFailed(() => console.error(cluster.report))
  await createReplicated(cluster, topic, 1)
  await waitForFullIsr(cluster, topic)
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

/** Fetches the partition from one broker. Returns undefined if there is no response. */
async function read(
  broker: ClusterBroker,
  { fetchOffset = 0n, currentLeaderEpoch = -1, ...fields }: FetchOptions,
  version = fetchVersion,
): Promise<PartitionData | undefined> {
  const request = fetch([{ topic, fetchOffset, currentLeaderEpoch }], fields)
  await using client = new WireClient(broker.bootstrap, { requestTimeoutMs: longWaitMs / 2 })
  const response = await client.request(apis.fetch, version, request).catch(() => undefined)
  return typeof response === 'object' ? response.responses[0]?.partitions[0] : undefined
}

const batchCount = (fetched: PartitionData | undefined) =>
  [...batchesOf(fetched?.records ?? empty)].length
const empty = Buffer.alloc(0)

async function write(broker: ClusterBroker, count: number): Promise<void> {
  for (let index = 0; index < count; index++) {
    const request = produce([{ topic, records: batch([`value ${index}`]) }])
    // Another broker may name a new leader before that leader accepts writes.
    const { errorCode } = await eventually(`broker ${broker.id} leads`, async () => {
      const response = await broker.request(apis.produce, produceVersion, request)
      const errorCode = response?.responses[0]?.partitionResponses[0]?.errorCode
      return errorCode === NOT_LEADER_OR_FOLLOWER.code ? undefined : { errorCode }
    })
    expect(errorCode).toBe(NONE.code)
  }
}

/**
 * Like Kafka's consumer, follows the preferred read replica and falls back to the leader after an
 * error or a timeout.
 */
class RackConsumer {
  readonly #cluster: TestCluster
  readonly #rackId: string
  #preferred: ClusterBroker | undefined
  position = 0n
  /** The number of batches received, by broker id. */
  readonly batchCounts = new Map<number, number>()

  constructor(cluster: TestCluster, rackId: string) {
    this.#cluster = cluster
    this.#rackId = rackId
  }

  async poll(): Promise<void> {
    const broker = this.#preferred ?? (await leaderOf(this.#cluster, topic))
    const { position: fetchOffset } = this
    const fetched = await read(broker, { fetchOffset, rackId: this.#rackId, maxWaitMs: 300 })
    if (fetched === undefined || fetched.errorCode !== NONE.code) {
      this.#preferred = undefined
      return
    }
    if (fetched.preferredReadReplica >= 0) {
      expect(fetched.records?.length ?? 0).toBe(0)
      this.#preferred = this.#cluster.broker(fetched.preferredReadReplica)
    }
    for (const bytes of batchesOf(fetched.records ?? empty)) {
      const { baseOffset, lastOffset } = readBatchHeader(bytes)
      expect(baseOffset).toBe(this.position)
      this.position = lastOffset + 1n
      this.batchCounts.set(broker.id, (this.batchCounts.get(broker.id) ?? 0) + 1)
    }
  }

  /** Polls until the position reaches `offset`. */
  async until(offset: bigint): Promise<void> {
    await eventually(`a consumer in ${this.#rackId} is at ${offset}`, async () => {
      await this.poll()
      return this.position >= offset ? true : undefined
    })
  }
}

it('a consumer fetches from its rack-local follower and uses the leader while that is down', async () => {
  const leader = await leaderOf(cluster, topic)
  const [local] = cluster.others(leader) as [ClusterBroker]
  await write(leader, 20)
  const consumer = new RackConsumer(cluster, rackOf(local))
  await consumer.until(20n)
  expect([...consumer.batchCounts.keys()]).toEqual([local.id])
  await local.kill()
  await write(leader, 20)
  await consumer.until(40n)
  expect([...consumer.batchCounts.keys()]).not.toContain(
    cluster.others(leader).find((broker) => broker !== local)?.id,
  )
  expect(consumer.batchCounts.get(leader.id)).toBe(20)
  await local.start()
  await waitForFullIsr(cluster, topic)
  const before = consumer.batchCounts.get(local.id) ?? 0
  await eventually('the follower is chosen again', async () => {
    const currentLeader = await leaderOf(cluster, topic)
    await write(currentLeader, 1)
    await consumer.poll()
    return (consumer.batchCounts.get(local.id) ?? 0) > before || undefined
  })
})

it('the leader does not redirect consumers without a closer replica or below Fetch v11', async () => {
  const leader = await leaderOf(cluster, topic)
  const [local] = cluster.others(leader) as [ClusterBroker]
  await write(leader, 1)
  const preferredReplicaFor = async (rackId: string, version = fetchVersion) =>
    (await read(leader, { rackId }, version))?.preferredReadReplica
  expect(await read(leader, { rackId: rackOf(local), isolationLevel: 1 })).toMatchObject({
    errorCode: NONE.code,
    preferredReadReplica: local.id,
    records: empty,
    // A redirect does not read the log.
    abortedTransactions: null,
  })
  for (const rackId of ['', 'elsewhere', rackOf(leader)])
    expect(await preferredReplicaFor(rackId)).toBe(-1)
  expect(batchCount(await read(leader, { rackId: rackOf(local) }, 10))).toBe(1)
  expect((await read(local, {}, 10))?.errorCode).toBe(NOT_LEADER_OR_FOLLOWER.code)
  expect(batchCount(await read(local, {}, 11))).toBe(1)
})

it('a follower serves records only up to the high watermark', async () => {
  const leader = await leaderOf(cluster, topic)
  const [local, remote] = cluster.others(leader) as [ClusterBroker, ClusterBroker]
  await write(leader, 5)
  const start = await eventually('the high watermark reaches the follower', async () => {
    const fetched = await read(local, { isolationLevel: 1 })
    return fetched?.highWatermark === 5n ? fetched : undefined
  })
  expect(start).toMatchObject({ lastStableOffset: 5n, logStartOffset: 0n })
  expect(batchCount(start)).toBe(5)
  expect((await read(local, { fetchOffset: 6n }))?.errorCode).toBe(OFFSET_NOT_AVAILABLE.code)
  // With an ISR member paused, the next record reaches the other follower but is not committed.
  await remote.pause()
  await using producer = new WireClient(leader.bootstrap, { requestTimeoutMs: longWaitMs / 2 })
  const request = produce([{ topic, records: batch(['not yet']) }], { timeoutMs: longWaitMs })
  const written = producer.request(apis.produce, produceVersion, request)
  const longPoll = read(local, { fetchOffset: 5n, maxWaitMs: longWaitMs })
  const { highWatermark, records } = (await read(local, {})) as PartitionData
  expect([highWatermark, batchCount({ records } as PartitionData)]).toEqual([5n, 5])
  await eventually('the follower has replicated the record', async () =>
    (await read(local, { fetchOffset: 6n }))?.errorCode === OFFSET_NOT_AVAILABLE.code
      ? true
      : undefined,
  )
  expect(batchCount(await read(local, {}))).toBe(5)
  // The write commits once the paused replica drops out of the ISR.
  await written
  const completed = await longPoll
  expect([completed?.errorCode, completed?.highWatermark, batchCount(completed)]).toEqual([
    NONE.code,
    6n,
    1,
  ])
  await remote.resume()
  await eventually(
    'the resumed replica has caught up',
    async () => batchCount(await read(remote, {})) === 6 || undefined,
  )
  await waitForFullIsr(cluster, topic)
})

it('a pending fetch on a follower completes on a leader change or replica removal', async () => {
  const leader = await leaderOf(cluster, topic)
  const [local, remote] = cluster.others(leader) as [ClusterBroker, ClusterBroker]
  await write(leader, 1)
  const partition = (await partitionsOf(cluster, topic))?.[0]
  const currentLeaderEpoch = partition?.leaderEpoch ?? -1
  const futureEpochFetch = await read(local, { currentLeaderEpoch: currentLeaderEpoch + 1 })
  expect(futureEpochFetch?.errorCode).toBe(UNKNOWN_LEADER_EPOCH.code)
  const longPoll = { fetchOffset: 1n, maxWaitMs: longWaitMs }
  const fetchWithEpoch = read(local, { ...longPoll, currentLeaderEpoch })
  const fetchWithoutEpoch = read(local, longPoll)
  await leader.kill()
  expect((await fetchWithEpoch)?.errorCode).toBe(FENCED_LEADER_EPOCH.code)
  const successor = await leaderOf(cluster, topic)
  await write(successor, 1)
  expect(batchCount(await fetchWithoutEpoch)).toBe(1)

  await leader.start()
  await waitForFullIsr(cluster, topic)
  const removedReplica = cluster
    .others(successor)
    .find((broker) => broker !== remote) as ClusterBroker
  const pendingFetch = read(removedReplica, { ...longPoll, fetchOffset: 2n })
  const replicas = cluster.brokers.filter((broker) => broker !== removedReplica).map(({ id }) => id)
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, replicas }] }]
  const limits = { timeoutMs: 10_000, allowReplicationFactorChange: true }
  await successor.request(apis.alterPartitionReassignments, 1, { ...limits, topics })
  expect((await pendingFetch)?.errorCode).toBe(NOT_LEADER_OR_FOLLOWER.code)
})
