// Tests a broker colocated with the active controller, where no Raft heartbeats drive its own.

import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import type { RegisteredDirectory, RequestOf, SessionHeartbeat } from '@naru/metadata'
import { TestCluster } from '@naru/metadata/testing'
import { beforeEach, describe, expect, it } from 'vitest'
import { BrokerMembership } from './broker-membership.ts'

let clock: SimulatedClock
let cluster: TestCluster
let heartbeats: SessionHeartbeat[]
let membership: BrokerMembership
let leadsMajority: boolean
let submitted: RequestOf<'registerBroker'>[]
let directories: RegisteredDirectory[]

beforeEach(async () => {
  clock = new SimulatedClock()
  cluster = new TestCluster(2)
  cluster.start(1)
  heartbeats = []
  submitted = []
  directories = [cluster.directory(1)]
  leadsMajority = false
  membership = new BrokerMembership({
    nodeId: 1,
    directoryId: 'd',
    incarnationId: 'i',
    features: cluster.features,
    image: cluster.image,
    clock,
    logger: silentLogger,
    metadataOffset: () => 9n,
    appliedIndex: () => 9n,
    submit: async (command) => {
      submitted.push(command)
      return { brokerEpoch: cluster.key(1).brokerEpoch }
    },
    leadsMajority: () => leadsMajority,
    sessionTimeoutMs: 2_000,
    controllerId: () => 1,
    sendHeartbeat: (heartbeat) => heartbeats.push(heartbeat),
    onLost() {},
  })
  await clock.drive(
    membership.register(
      async () => ({ rack: null, hostId: null, shardId: 0, endpoints: [], directories }),
      async () => {},
    ),
  )
  await advanceTime(1_000)
  heartbeats.length = 0
})

function advanceTime(ms: number): Promise<void> {
  return clock.drive(clock.sleep(ms))
}

it('repeats its unfence request until it is unfenced', async () => {
  void membership.requestUnfence()
  await advanceTime(1_000)
  expect(heartbeats.length).toBeGreaterThan(3)
  expect(heartbeats.every(({ wantFence }) => !wantFence)).toBe(true)
  cluster.unfence(1)
  await advanceTime(1_000)
  heartbeats.length = 0
  await advanceTime(1_000)
  expect(heartbeats).toEqual([])
})

it('re-registers with the current state of its directories', async () => {
  expect(submitted).toMatchObject([{ directories: [{ shutdownKind: 'process-crash' }] }])
  directories = []
  const { brokerEpoch } = cluster.key(1)
  membership.handleSessionState({
    brokerEpoch,
    isFenced: true,
    shouldShutDown: false,
    sequence: 1n,
    isStale: true,
  })
  await advanceTime(1)
  expect(submitted.slice(1)).toMatchObject([{ directories: [] }])
})

it('sends a heartbeat when it is unregistered', async () => {
  const { brokerEpoch } = cluster.key(1)
  cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 1 })
  membership.onMetadataApplied(cluster.records)
  await advanceTime(1)
  expect(heartbeats).toMatchObject([{ brokerEpoch }])
})

it('repeats its controlled shutdown request until it is granted', async () => {
  void membership.requestUnfence()
  cluster.unfence(1)
  let hasLeft = false
  void membership.leave().then(() => {
    hasLeft = true
  })
  await advanceTime(700)
  expect(heartbeats.filter(({ wantShutdown }) => wantShutdown).length).toBeGreaterThan(2)
  const { brokerEpoch } = cluster.key(1)
  membership.handleSessionState({
    brokerEpoch,
    isFenced: false,
    shouldShutDown: true,
    sequence: 1n,
    isStale: false,
  })
  await advanceTime(1)
  expect(hasLeft).toBe(true)
  membership.stop()
  heartbeats.length = 0
  await advanceTime(1_000)
  expect(heartbeats).toEqual([])
})

describe('leadership lease', () => {
  const receiveResponse = ({ heartbeat } = membership.nextHeartbeat()) => {
    const { brokerEpoch, sequence } = heartbeat as SessionHeartbeat
    const state = { brokerEpoch, sequence, isFenced: false, shouldShutDown: false, isStale: false }
    membership.handleSessionState(state)
  }

  it('is valid while the session cannot have expired', async () => {
    expect(membership.hasValidLease).toBe(false)
    receiveResponse()
    expect(membership.hasValidLease).toBe(true)
    await advanceTime(1_400)
    expect(membership.hasValidLease).toBe(true)
    // After a stall or network partition, a client request may arrive before any controller
    // message.
    await advanceTime(200)
    expect(membership.hasValidLease).toBe(false)
    receiveResponse()
    expect(membership.hasValidLease).toBe(true)
  })

  it('is not renewed by a response that was delayed for longer than the lease', async () => {
    const frame = membership.nextHeartbeat()
    await advanceTime(1_600)
    receiveResponse(frame)
    expect(membership.hasValidLease).toBe(false)
  })

  it('is not renewed while the image lacks the fencing that the controller reports', () => {
    cluster.unfence(1)
    const state = { ...cluster.key(1), shouldShutDown: false, sequence: 1n, isStale: false }
    membership.handleSessionState({ ...state, isFenced: true })
    expect(membership.hasValidLease).toBe(false)
  })

  it('is valid while the colocated controller has a quorum', () => {
    leadsMajority = true
    expect(membership.hasValidLease).toBe(true)
  })

  it('is not renewed by a response for another broker epoch', () => {
    const state = { isFenced: false, shouldShutDown: false, sequence: 1n, isStale: false }
    membership.handleSessionState({ ...state, brokerEpoch: cluster.key(1).brokerEpoch + 1n })
    expect(membership.hasValidLease).toBe(false)
  })
})
