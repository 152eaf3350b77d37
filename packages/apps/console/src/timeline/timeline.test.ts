import type { ClusterEvent } from '@naru/client'
import { expect, it } from 'vitest'
import { buildTimeline } from './timeline.ts'

const brokers = [1, 2].map((nodeId) => ({
  nodeId,
  host: 'h',
  port: 1,
  rack: null,
  isFenced: false,
}))
/** Sampled before the failure. */
const partitions = [{ partition: 0, leader: 1, leaderEpoch: 0, replicas: [1, 2], isr: [1, 2] }]
const state = {
  cluster: { clusterId: 'c', controller: 1, brokers },
  topics: [{ name: 'orders', topicId: 'id', partitions }],
}
const orders = { topic: 'orders', topicId: 'id', partition: 0 }
const event = (timestampMs: number, type: ClusterEvent['type'], fields: object) =>
  ({ index: BigInt(timestampMs), timestampMs, cause: '', type, ...fields }) as ClusterEvent

const failure = [
  event(10, 'quorumLeaderElected', { nodeId: 1 }),
  event(20, 'topicCreated', { topic: 'orders', topicId: 'id' }),
  event(1040, 'quorumLeaderElected', { nodeId: 2 }),
  event(1100, 'leaderElected', { ...orders, previousLeaderId: 1, leaderId: 2 }),
  event(1100, 'isrShrunk', { ...orders, isrIds: [2], leftIds: [1] }),
  event(1100, 'brokerFenced', { nodeId: 1, cause: 'connection lost' }),
]
const recovery = [
  event(5000, 'brokerRegistered', { nodeId: 1 }),
  event(5100, 'brokerUnfenced', { nodeId: 1 }),
  event(5300, 'isrExpanded', { ...orders, isrIds: [2, 1], joinedIds: [1] }),
]
const exits = [{ nodeId: 1, atMs: 1000 }]

it('breaks a failover down from the exit of the process to the full ISR', () => {
  const [failover] = buildTimeline(state, [...failure, ...recovery], exits).failovers
  expect(failover).toMatchObject({
    kind: 'exit',
    durationMs: 100,
    movedLeaders: 1,
    isRecovered: true,
  })
  expect(failover?.steps.map(({ label, elapsedMs }) => `${elapsedMs} ${label}`)).toEqual([
    '0 Process exited',
    '40 Controller elected',
    '100 Broker fenced',
    '100 Leaders elected',
    '4000 Registered again',
    '4100 Broker unfenced',
    '4300 Back in sync',
  ])
})

it('counts from the first event if the time of the failure is unknown', () => {
  expect(buildTimeline(state, failure, []).failovers).toMatchObject([
    { kind: 'failure', startMs: 1040, durationMs: 60, isRecovered: false },
  ])
})

it('does not attribute an earlier exit to a later fencing', () => {
  const events = [...failure, ...recovery, event(9000, 'brokerFenced', { nodeId: 1 })]
  expect(buildTimeline(state, events, exits).failovers).toMatchObject([
    { kind: 'failure', startMs: 9000, movedLeaders: 0 },
    { kind: 'exit', startMs: 1000 },
  ])
})

it('reconstructs the phases, leaders and in-sync replicas of a broker', () => {
  const [track] = buildTimeline(state, [...failure, ...recovery], exits).tracks
  expect(track?.phases.map(({ atMs, phase }) => `${atMs} ${phase}`)).toEqual([
    '0 active',
    '1000 down',
    '5000 starting',
    '5100 active',
  ])
  expect(track?.counts).toEqual([
    { atMs: 0, leaders: 0, inSync: 0 },
    { atMs: 20, leaders: 1, inSync: 1 },
    { atMs: 1100, leaders: 0, inSync: 0 },
    { atMs: 5300, leaders: 0, inSync: 1 },
  ])
})
