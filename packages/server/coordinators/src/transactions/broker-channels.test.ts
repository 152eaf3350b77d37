import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { BrokerOperations, type PeerCalls } from '@naru/rpc/operations'
import { describe, expect, it, vi } from 'vitest'
import { MarkerChannel, type MarkerChannelOptions } from './marker-channel.ts'
import { PartitionVerifier, type PartitionVerifierOptions } from './partition-verifier.ts'

const producer = { producerId: 7n, producerEpoch: 1 }
const marker = { ...producer, coordinatorEpoch: 3, isCommit: true, transactionVersion: 2 }
const orders = (partition: number) => ({ topic: 'orders', partition })

/** The channels of broker 1. Broker 2 serves their calls, and broker 3 never responds. */
function setUp(leaders: number[]) {
  const clock = new SimulatedClock()
  const partitions = leaders.map((leader) => ({ leader }))
  const image = {
    topics: new Map([['orders', { partitions }]]),
    brokers: new Map([2, 3].map((id) => [id, { isFenced: false }])),
  }
  const callPeer = vi.fn<PeerCalls['callPeer']>(async (nodeId, { operation, payload }) =>
    nodeId === 3 ? new Promise(() => {}) : operations.dispatch(operation, payload),
  )
  const operations: BrokerOperations = new BrokerOperations({
    nodeId: 1,
    clock,
    peers: { callPeer },
  })
  const isCurrent = vi.fn(async () => true)
  const writeLocal = vi.fn<MarkerChannelOptions['writeLocal']>(async () => undefined)
  const addPartitions = vi.fn<PartitionVerifierOptions['coordinators']['addPartitions']>(
    async (request) =>
      request.partitions.map(({ partition }): KafkaError | undefined =>
        partition === 9 ? kafkaErrors.TRANSACTION_ABORTABLE : undefined,
      ),
  )
  const isVerificationEnabled = vi.fn(() => true)
  const shared = { nodeId: 1, clock, operations, metadata: { image: image as never, isCurrent } }
  const warn = vi.fn()
  const markers = new MarkerChannel({ ...shared, logger: { ...silentLogger, warn }, writeLocal })
  const topic = { image: {} as never, leaderOf: () => partitions[0]!.leader }
  const verifier = new PartitionVerifier({
    ...shared,
    topic,
    coordinators: { addPartitions },
    isVerificationEnabled,
  })
  const lifetime = new AbortController()
  return {
    clock,
    lifetime,
    warn,
    callPeer,
    isCurrent,
    writeLocal,
    addPartitions,
    isVerificationEnabled,
    write: (...indexes: number[]) => markers.write(marker, indexes.map(orders), lifetime.signal),
    verify: (index: number, fields = {}) =>
      verifier.verify({
        transactionalId: 't',
        ...producer,
        partition: orders(index),
        verifyOnly: true,
        ...fields,
      }),
    failOver() {
      image.brokers.set(3, { isFenced: true })
      partitions.fill({ leader: 2 })
      markers.onMetadataChanged()
      verifier.onMetadataChanged()
    },
  }
}

describe('markers', () => {
  it('of concurrent transactions share one request per remote broker', async () => {
    const { write, callPeer, writeLocal } = setUp([1, 2, 2])
    await Promise.all([write(0, 1, 2), write(1)])
    expect(callPeer).toHaveBeenCalledTimes(1)
    expect(writeLocal.mock.calls).toEqual([0, 1, 2, 1].map((index) => [orders(index), marker]))
  })

  it('that keep failing are logged once', async () => {
    const { write, clock, writeLocal, warn } = setUp([2])
    writeLocal.mockResolvedValue(kafkaErrors.TRANSACTION_COORDINATOR_FENCED)
    void write(0)
    await clock.drive(clock.sleep(90_000))
    expect(warn).toHaveBeenCalledExactlyOnceWith('transaction-markers-stalled', {
      ...orders(0),
      producerId: '7',
      remainingPartitions: 1,
    })
  })

  it('are retried only where a retry can succeed', async () => {
    const { write, clock, writeLocal } = setUp([2, 2, 2])
    writeLocal.mockResolvedValueOnce(kafkaErrors.NOT_ENOUGH_REPLICAS)
    writeLocal.mockResolvedValueOnce(kafkaErrors.INVALID_PRODUCER_EPOCH)
    await clock.drive(write(0, 1, 2))
    expect(writeLocal.mock.calls.map(([{ partition }]) => partition)).toEqual([0, 1, 2, 0])
  })

  it.each([
    ['an offline partition', -1],
    ['an unresponsive leader', 3],
  ])('for %s go to the new leader without delay', async (_, leader) => {
    const { write, clock, failOver, writeLocal } = setUp([leader])
    const written = write(0)
    await clock.drive(clock.sleep(2_000))
    failOver()
    await clock.drive(written)
    expect(writeLocal).toHaveBeenCalledTimes(1)
    expect(clock.monotonic()).toBeLessThan(2_010)
  })

  it('skip a missing partition only once the metadata is known to be current', async () => {
    const { write, clock, isCurrent } = setUp([])
    isCurrent.mockResolvedValueOnce(false)
    await clock.drive(write(0))
    expect(isCurrent).toHaveBeenCalledTimes(2)
  })

  it('are not retried after the coordinator is unloaded', async () => {
    const { write, clock, lifetime, writeLocal } = setUp([2])
    writeLocal.mockResolvedValue(kafkaErrors.TRANSACTION_COORDINATOR_FENCED)
    const written = write(0)
    lifetime.abort()
    await clock.drive(written)
    expect(writeLocal).toHaveBeenCalledTimes(1)
  })
})

describe('verification', () => {
  it('merges the partitions of one producer epoch, and batches the rest', async () => {
    const { verify, clock, callPeer, addPartitions } = setUp([2])
    const results = Promise.all([verify(0), verify(9), verify(1, { producerEpoch: 0 })])
    expect(await clock.drive(results)).toEqual([
      undefined,
      kafkaErrors.TRANSACTION_ABORTABLE,
      undefined,
    ])
    expect(callPeer).toHaveBeenCalledTimes(1)
    expect(addPartitions).toHaveBeenCalledTimes(2)
  })

  it('follows a coordinator failover', async () => {
    const { verify, clock, failOver } = setUp([3])
    clock.setTimer(300, failOver)
    expect(await clock.drive(verify(0))).toBeUndefined()
  })

  it('gives up on a coordinator that stays unavailable', async () => {
    const { verify, clock, callPeer } = setUp([2])
    callPeer.mockResolvedValue(undefined)
    expect(await clock.drive(verify(0))).toBe(kafkaErrors.NETWORK_EXCEPTION)
  })

  it('can be disabled, but implicit adds cannot', async () => {
    const { verify, clock, isVerificationEnabled, addPartitions } = setUp([1])
    isVerificationEnabled.mockReturnValue(false)
    expect(await verify(9)).toBeUndefined()
    await clock.drive(verify(0, { verifyOnly: false }))
    expect(addPartitions).toHaveBeenCalledTimes(1)
  })
})
