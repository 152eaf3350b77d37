// Tests how earlier responses determine the replica that a fetch is sent to.

import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import type { apis, RequestOf } from '@naru/protocol'
import { beforeEach, expect, it } from 'vitest'
import type { Cluster } from '../cluster.ts'
import type { ConnectionPool } from '../connection/connection-pool.ts'
import { NaruError } from '../errors.ts'
import type { TopicView } from '../topic-view.ts'
import { type Cursor, fetchAll } from './fetches.ts'
import { ReadReplicas } from './read-replicas.ts'

const leader = 1
const follower = 2
const rack = 'here'
const records = Buffer.from('records')
const { OFFSET_OUT_OF_RANGE, NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH } = kafkaErrors
const { UNKNOWN_LEADER_EPOCH } = kafkaErrors

type Request = RequestOf<typeof apis.fetch>
interface FakeResponse {
  readonly errorCode?: number
  readonly preferredReplica?: number
  readonly error?: NaruError
}

/**
 * Broker 1 leads two partitions. Partition 0 has scripted responses; partition 1 always has
 * records.
 */
class FakeCluster {
  readonly clock = new SimulatedClock()
  readonly responses = new Map<number, FakeResponse>()
  /** Broker, rack and partitions of each request. */
  readonly requests: [nodeId: number, rack: string, partitions: number[]][] = []
  readonly epochs: number[] = []
  leaderEpoch = 5
  lookups = 0

  async retry<T>(attempt: (retries: number) => Promise<T>): Promise<T> {
    for (let retries = 0; ; retries++) {
      try {
        return await attempt(retries)
      } catch (error) {
        if (!NaruError.is(error) || !error.isRetriable || retries === 3) throw error
      }
    }
  }

  async topic(name: string, { forceRefresh }: { forceRefresh: boolean }): Promise<TopicView> {
    if (forceRefresh) this.lookups++
    const { leaderEpoch } = this
    const partitions = [0, 1].map((partition) => {
      return { partition, leader, leaderEpoch, replicas: [1, 2], isr: [1, 2] }
    })
    return { name, topicId: 'AAAAAAAAAAAAAAAAAAAAEA', partitions }
  }

  async leaders({ partitions }: { partitions: readonly number[] }) {
    if (partitions.length === 0) return []
    return [{ connection: this.#connection(leader), partitions }]
  }

  async broker(nodeId: number) {
    if (nodeId > follower) throw new NaruError('NARU_UNREACHABLE', 'unknown broker')
    return this.#connection(nodeId)
  }

  #connection(nodeId: number) {
    return {
      address: { host: 'h', port: nodeId },
      request: async (_: unknown, { rackId, topics: [topic] }: Request) => {
        const requested = topic?.partitions ?? []
        this.requests.push([nodeId, rackId, requested.map(({ partition }) => partition)])
        this.epochs.push(...requested.map(({ currentLeaderEpoch }) => currentLeaderEpoch))
        const { errorCode = 0, preferredReplica = -1, error } = this.responses.get(nodeId) ?? {}
        if (error !== undefined) throw error
        const partitions = requested.map(({ partition: partitionIndex }) => {
          const isOther = partitionIndex !== 0
          if (isOther) return { partitionIndex, errorCode: 0, preferredReadReplica: -1, records }
          const payload = errorCode === 0 && preferredReplica < 0 ? records : null
          return {
            partitionIndex,
            errorCode,
            preferredReadReplica: preferredReplica,
            records: payload,
          }
        })
        return { errorCode: 0, responses: [{ topic: 't', partitions }] }
      },
    }
  }
}

let cluster: FakeCluster
let replicas: ReadReplicas

beforeEach(() => {
  cluster = new FakeCluster()
  replicas = new ReadReplicas(cluster.clock)
})

/** Fetches once and returns the partitions that had records. */
async function fetchRound(...partitions: readonly number[]): Promise<number[]> {
  const cursors = partitions.map((partition): Cursor => {
    return { topic: 't', partition, offset: 7n, end: undefined }
  })
  const connections = {} as ConnectionPool
  const options = { connections, replicas, rack, isReadCommitted: false, maxWaitMs: 500 }
  const fetched = await fetchAll(cluster as unknown as Cluster, cursors, options)
  return fetched.filter(([, { length }]) => length > 0).map(([{ partition }]) => partition)
}

it('follows the preferred read replica per partition', async () => {
  cluster.responses.set(leader, { preferredReplica: follower })
  expect(await fetchRound(0, 1)).toEqual([1])
  expect((await fetchRound(0, 1)).toSorted()).toEqual([0, 1])
  expect(cluster.requests.toSorted()).toEqual([
    [leader, rack, [0, 1]],
    [leader, rack, [1]],
    [follower, rack, [0]],
  ])
  expect(cluster.epochs).toEqual([5, 5, 5, 5])
  expect(cluster.lookups).toBe(0)
})

it.each([
  ['returns OFFSET_OUT_OF_RANGE', { errorCode: OFFSET_OUT_OF_RANGE.code }],
  ['returns NOT_LEADER_OR_FOLLOWER', { errorCode: NOT_LEADER_OR_FOLLOWER.code }],
  ['returns FENCED_LEADER_EPOCH', { errorCode: FENCED_LEADER_EPOCH.code }],
  ['returns UNKNOWN_LEADER_EPOCH', { errorCode: UNKNOWN_LEADER_EPOCH.code }],
  ['disconnects', { error: new NaruError('NARU_UNREACHABLE', 'gone') }],
  ['times out', { error: new NaruError('NARU_TIMEOUT', 'silent') }],
])('falls back to the leader and omits the rack when the follower %s', async (_, response) => {
  cluster.responses.set(leader, { preferredReplica: follower }).set(follower, response)
  await fetchRound(0)
  expect(await fetchRound(0)).toEqual([])
  cluster.responses.delete(leader)
  cluster.requests.length = 0
  expect((await fetchRound(0, 1)).toSorted()).toEqual([0, 1])
  expect(cluster.requests.toSorted()).toEqual([
    [leader, '', [0]],
    [leader, rack, [1]],
  ])
  // Metadata is refreshed because the follower's address may have changed.
  expect(cluster.lookups).toBe(1)
  await cluster.clock.drive(cluster.clock.sleep(6_000))
  cluster.requests.length = 0
  await fetchRound(0)
  expect(cluster.requests).toEqual([[leader, rack, [0]]])
  expect(cluster.lookups).toBe(1)
})

it('falls back to the leader when the preferred read replica is unknown', async () => {
  cluster.responses.set(leader, { preferredReplica: 9 })
  await fetchRound(0)
  expect(await fetchRound(0)).toEqual([])
  cluster.responses.delete(leader)
  expect(await fetchRound(0)).toEqual([0])
})

it.each([FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER])(
  'refreshes metadata when the leader returns $name',
  async ({ code, name }) => {
    cluster.responses.set(leader, { errorCode: code })
    const failed = await fetchRound(0).catch((error: unknown) => error)
    expect(failed).toMatchObject({ kafka: { name } })
    expect([cluster.requests.length, cluster.lookups]).toEqual([4, 3])
  },
)

it('fails when the leader returns OFFSET_OUT_OF_RANGE', async () => {
  cluster.responses.set(leader, { errorCode: OFFSET_OUT_OF_RANGE.code })
  await expect(fetchRound(0)).rejects.toMatchObject({ kafka: { name: 'OFFSET_OUT_OF_RANGE' } })
  expect(cluster.requests).toHaveLength(1)
})
