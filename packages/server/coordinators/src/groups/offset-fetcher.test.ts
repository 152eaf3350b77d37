import { SimulatedClock } from '@naru/fakes'
import { type KafkaError, kafkaErrors, type NodeId, type Result, zeroTopicId } from '@naru/model'
import { BrokerOperations, type PeerCalls } from '@naru/rpc/operations'
import { expect, it, vi } from 'vitest'
import { OffsetFetcher } from './offset-fetcher.ts'
import type { OffsetQuery } from './offset-query.ts'

const { NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE, COORDINATOR_LOAD_IN_PROGRESS } = kafkaErrors

function queryFor(partitionIndexes: number[]): OffsetQuery {
  const topics = [{ name: 'orders', partitionIndexes }]
  return { groupId: 'g', memberId: null, memberEpoch: -1, requireStable: false, topics }
}

function offsetsOf(partitions: number[], metadata = '') {
  const committed = { topicId: zeroTopicId, offset: 7n, leaderEpoch: 3, metadata }
  return new Map([['orders', new Map(partitions.map((partition) => [partition, committed]))]])
}

const fetched = [{ topic: 'orders', partition: 0, offset: 7n, leaderEpoch: 3, isUnstable: false }]

/** Clients ask broker 1. Broker 3 does not know the operation, and broker 4 never responds. */
function setUp(coordinator: Result<NodeId>) {
  const clock = new SimulatedClock()
  const image = {
    topicsById: new Map(),
    brokers: new Map([1, 2, 3, 4].map((id) => [id, { isFenced: false }])),
  }
  const callPeer = vi.fn<PeerCalls['callPeer']>(async (nodeId, { operation, payload }) =>
    nodeId === 4
      ? new Promise(() => {})
      : [first, second][nodeId - 1]?.operations.dispatch(operation, payload),
  )
  function createBroker(nodeId: NodeId, coordinator: Result<NodeId>) {
    const state = { coordinator, result: NOT_COORDINATOR as Result<ReturnType<typeof offsetsOf>> }
    const operations = new BrokerOperations({ nodeId, clock, peers: { callPeer } })
    const fetcher = new OffsetFetcher({
      nodeId,
      clock,
      operations,
      metadata: { image: image as never },
      groups: {
        coordinatorOf: () => state.coordinator,
        execute: async () => state.result,
      } as never,
      restoredEnds: async () => [],
    })
    return { state, operations, fetcher }
  }
  const first: ReturnType<typeof createBroker> = createBroker(1, coordinator)
  const second: ReturnType<typeof createBroker> = createBroker(2, 1)
  const closing = new AbortController()
  const onClose = (callback: () => void) => closing.signal.addEventListener('abort', callback)
  const open = (mayForward = true) => first.fetcher.forRequest({ mayForward, onClose })
  const within = <T>(ms: number, outcome: Promise<T>) =>
    clock.drive(Promise.race([outcome, clock.sleep(ms).then(() => 'pending' as const)]))
  return { first, second, image, callPeer, closing, open, within }
}

it.each<KafkaError>([NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE, COORDINATOR_LOAD_IN_PROGRESS])(
  'waits while the local coordinator returns $name',
  async (error) => {
    const { first, open, within } = setUp(1)
    first.state.result = error
    const outcome = open(false)(queryFor([0]))
    expect(await within(4_000, outcome)).toBe('pending')
    first.state.result = offsetsOf([0])
    expect(await within(300, outcome)).toMatchObject(fetched)
  },
)

it('gives all groups of a request 5 s in total', async () => {
  const { open, within } = setUp(1)
  const fetch = open(false)
  expect(await within(5_300, fetch(queryFor([0])))).toBe(COORDINATOR_LOAD_IN_PROGRESS)
  expect(await within(1, fetch(queryFor([0])))).toBe(COORDINATOR_LOAD_IN_PROGRESS)
})

it('stops waiting when the connection closes', async () => {
  const { open, closing, within } = setUp(1)
  const outcome = open()(queryFor([0]))
  closing.abort()
  expect(await within(1, outcome)).toBe(COORDINATOR_LOAD_IN_PROGRESS)
})

it.each([1, COORDINATOR_NOT_AVAILABLE])('follows a move from %s while waiting', async (former) => {
  const { first, second, open, within } = setUp(former)
  const [consumer, tool] = [open()(queryFor([0, 0, 1])), open(false)(queryFor([0]))]
  expect(await within(1_000, consumer)).toBe('pending')
  first.state.coordinator = 2
  second.state.result = offsetsOf([0, 2])
  first.fetcher.onMetadataChanged()
  expect(await within(1, consumer)).toMatchObject(fetched)
  expect(await tool).toBe(NOT_COORDINATOR)
})

it('does not loop between brokers that name each other as the coordinator', async () => {
  const { open, callPeer, within } = setUp(2)
  expect(await within(5_300, open()(queryFor([0])))).toBe(COORDINATOR_LOAD_IN_PROGRESS)
  expect(new Set(callPeer.mock.calls.map(([nodeId]) => nodeId))).toEqual(new Set([2]))
})

it("returns the coordinator's other errors at once", async () => {
  const { second, open } = setUp(2)
  second.state.result = kafkaErrors.STALE_MEMBER_EPOCH
  expect(await open()(queryFor([0]))).toBe(kafkaErrors.STALE_MEMBER_EPOCH)
})

it('asks the successor of a silent coordinator as soon as that one is fenced', async () => {
  const { first, second, image, open, within } = setUp(4)
  const outcome = open()(queryFor([0]))
  expect(await within(1_000, outcome)).toBe('pending')
  image.brokers.set(4, { isFenced: true })
  first.state.coordinator = 2
  second.state.result = offsetsOf([0])
  first.fetcher.onMetadataChanged()
  expect(await within(300, outcome)).toMatchObject(fetched)
})

it('has no result if the coordinator does not know the operation', async () => {
  expect(await setUp(3).open()(queryFor([0]))).toBeUndefined()
})

it('does not forward a large query or a large result', async () => {
  const { second, open, callPeer } = setUp(2)
  const partitions = (count: number) => Array.from({ length: count }, (_, index) => index)
  expect(await open()(queryFor(partitions(100_000)))).toBeUndefined()
  expect(callPeer).not.toHaveBeenCalled()
  second.state.result = offsetsOf(partitions(2_000), 'x'.repeat(4_096))
  expect(await open()(queryFor(partitions(2_000)))).toBeUndefined()
  expect(await open()(queryFor(partitions(100)))).toHaveLength(100)
})
