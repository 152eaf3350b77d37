import type { ClusterEvent } from '@naru/client'
import { cleanRestartCause } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { buildTimeline } from './timeline.ts'

const brokers = [1, 2].map((nodeId) => ({
  nodeId,
  host: 'h',
  port: 1,
  rack: null,
  hostId: null,
  shardId: 0,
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

const cause = 'connection lost'
const failure = [
  event(10, 'quorumLeaderElected', { nodeId: 1 }),
  event(20, 'topicCreated', { topic: 'orders', topicId: 'id' }),
  event(1040, 'quorumLeaderElected', { nodeId: 2 }),
  event(1100, 'leaderElected', { ...orders, previousLeaderId: 1, leaderId: 2, cause }),
  event(1100, 'isrShrunk', { ...orders, isrIds: [2], leftIds: [1], cause }),
  event(1100, 'brokerFenced', { nodeId: 1, cause }),
]
const recovery = [
  event(5000, 'brokerRegistered', { nodeId: 1 }),
  event(5100, 'brokerUnfenced', { nodeId: 1 }),
  event(5300, 'isrExpanded', { ...orders, isrIds: [2, 1], joinedIds: [1] }),
]
const exits = [{ nodeId: 1, atMs: 1000 }]

it('ends the term of a controller at its exit, also if no election follows', () => {
  const { controllers } = buildTimeline(state, failure, [...exits, { nodeId: 2, atMs: 2000 }])
  expect(controllers).toEqual([
    { atMs: 10, nodeId: 1 },
    { atMs: 1000, nodeId: -1 },
    { atMs: 1040, nodeId: 2 },
    { atMs: 2000, nodeId: -1 },
  ])
})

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

it('neither counts nor lists internal topics, but reports their outage', () => {
  const schemas = { topic: '_schemas', topicId: 'other', partition: 0 }
  const topics = [...state.topics, { name: '_schemas', topicId: 'other', partitions }]
  const events = [...failure, ...recovery]
  const doubled = events.flatMap<ClusterEvent>((each) =>
    'topic' in each ? [each, { ...each, ...schemas }] : each,
  )
  expect(buildTimeline({ ...state, topics }, doubled, exits)).toEqual(
    buildTimeline(state, events, exits),
  )
  const outage = event(1100, 'leaderElected', { ...schemas, previousLeaderId: 1, cause })
  expect(buildTimeline(state, failure.toSpliced(3, 0, outage), exits).failovers).toMatchObject([
    { movedLeaders: 1, offlinePartitions: 1 },
  ])
})

it('counts from the detection if the time of the failure is unknown', () => {
  expect(buildTimeline(state, failure, []).failovers).toMatchObject([
    { kind: 'failure', startMs: 1100, durationMs: 0, isRecovered: false },
  ])
})

it('does not attribute an earlier exit to a later fencing', () => {
  const events = [...failure, ...recovery, event(9000, 'brokerFenced', { nodeId: 1 })]
  expect(buildTimeline(state, events, exits).failovers).toMatchObject([
    { kind: 'failure', startMs: 9000, movedLeaders: 0 },
    { kind: 'exit', startMs: 1000 },
  ])
})

it('breaks down the planned stop of one broker, but not that of the cluster', () => {
  const first = event(1000, 'brokerShuttingDown', { nodeId: 2 })
  const second = event(1010, 'brokerShuttingDown', { nodeId: 1 })
  const stopped = event(1200, 'brokerFenced', { nodeId: 2, cause: 'stopped' })
  const restarted = (nodeId: number) =>
    event(70_000, 'brokerFenced', { nodeId, cause: 'registerBroker' })
  const failoversOf = (...events: ClusterEvent[]) => buildTimeline(state, events, []).failovers
  expect(failoversOf(first, stopped)).toMatchObject([{ kind: 'shutdown', durationMs: 200 }])
  expect(failoversOf(first, second, stopped, restarted(1))).toEqual([])
  expect(failoversOf(first, restarted(2))).toEqual([])
})

const shuttingDown = event(900, 'brokerShuttingDown', { nodeId: 1 })
const fenced = (cause: string) => event(1100, 'brokerFenced', { nodeId: 1, cause })

it.each([
  ['a controlled shutdown', [shuttingDown, fenced('stopped')]],
  ['a shutdown whose last message is lost', [shuttingDown, fenced('session timeout')]],
  ['a shutdown that has found no controller', [fenced('stopped')]],
  ['a clean stop of the whole cluster', [fenced(cleanRestartCause)]],
])('draws no failure for %s', (_, stop) => {
  const { tracks, failovers, events } = buildTimeline(state, [...stop, ...recovery], exits)
  const phases = tracks[0]!.phases.map(({ phase }) => phase)
  expect(phases.filter((phase) => phase !== 'stopping').join()).toBe(
    'active,stopped,starting,active',
  )
  expect(failovers.filter(({ kind }) => kind !== 'shutdown')).toEqual([])
  expect(events.find(({ type }) => type === 'brokerFenced')?.isPlanned).toBe(true)
})

it('draws a kill as a failover, also after a planned stop or with an immediate restart', () => {
  const killed = event(9000, 'brokerFenced', { nodeId: 1, cause: 'registerBroker' })
  const timeline = buildTimeline(state, [shuttingDown, fenced('stopped'), ...recovery, killed], [])
  expect(timeline.failovers.map(({ kind }) => kind)).toEqual(['failure', 'shutdown'])
  expect(timeline.tracks[0]?.phases.at(-1)?.phase).toBe('down')
})

it('does not draw a broker as down before its first start', () => {
  expect(buildTimeline(state, recovery, []).tracks[0]?.phases[0]?.phase).toBe('unknown')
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

it('does not attribute the recovery from a second failure to the first', () => {
  const again = [
    event(3000, 'brokerUnfenced', { nodeId: 1 }),
    event(3100, 'brokerFenced', { nodeId: 1 }),
  ]
  expect(buildTimeline(state, [...failure, ...again, ...recovery], exits).failovers).toMatchObject([
    { startMs: 3100, isRecovered: true },
    { startMs: 1000, isRecovered: false, isInterrupted: true },
  ])
})

const incident = fc.record({
  kind: fc.constantFrom('kill', 'unobserved kill', 'hang', 'shutdown', 'transfer', 'rebalance'),
  nodeId: fc.integer({ min: 1, max: 3 }),
  gapMs: fc.oneof(fc.integer({ min: 1, max: 50 }), fc.integer({ min: 1, max: 60_000 })),
  batches: fc.integer({ min: 0, max: 3 }),
})

it('attributes to a failover exactly the events that its failure caused', async () => {
  const property = fc.property(fc.array(incident, { maxLength: 12 }), (incidents) => {
    const recorded = [event(1, 'quorumLeaderElected', { nodeId: 1, cause: 'election' })]
    const observedExits: typeof exits = []
    const expected: object[] = []
    let [nowMs, controller] = [1, 1]
    const emit = (type: ClusterEvent['type'], fields: object) => {
      nowMs += 7
      recorded.push(event(nowMs, type, fields))
    }
    for (const { kind, nodeId, gapMs, batches } of incidents) {
      const other = (nodeId % 3) + 1
      const move = (previousLeaderId: number, leaderId: number, cause: string) =>
        emit('leaderElected', { ...orders, previousLeaderId, leaderId, cause })
      const elect = () => {
        controller = (controller % 3) + 1
        emit('quorumLeaderElected', { nodeId: controller, cause: 'election' })
      }
      nowMs += gapMs
      if (kind === 'transfer') elect()
      if (kind === 'rebalance') move(nodeId, other, 'electLeaders')
      if (kind === 'transfer' || kind === 'rebalance') continue
      const cause =
        { hang: 'session timeout', shutdown: 'stopped' }[kind as string] ?? 'connection lost'
      if (kind === 'kill') observedExits.push({ nodeId, atMs: nowMs })
      if (kind === 'shutdown') emit('brokerShuttingDown', { nodeId, cause: 'controlledShutdown' })
      const isObserved = kind === 'kill' || kind === 'shutdown'
      const failedMs = nowMs
      const wasController = controller === nodeId
      if (wasController) elect()
      // An operator's election and an epoch bump fall between the failure and its detection.
      move(nodeId, other, 'electLeaders')
      move(nodeId, nodeId, cause)
      const startMs = isObserved ? failedMs : nowMs + 7
      for (let batch = 0; batch < batches; batch++)
        move(nodeId, other, kind === 'shutdown' ? 'controlledShutdown' : cause)
      emit('brokerFenced', { nodeId, cause })
      const hasElection = wasController && isObserved
      expected.unshift({
        nodeId,
        startMs,
        durationMs: nowMs - startMs,
        movedLeaders: batches,
        hasElection,
      })
      if (kind === 'hang') observedExits.push({ nodeId, atMs: nowMs + 1 })
      nowMs += 1000
      emit('brokerUnfenced', { nodeId })
    }
    const failovers = buildTimeline(state, recorded, observedExits).failovers.map((failover) => {
      const hasElection = failover.steps.some(({ label }) => label === 'Controller elected')
      return { ...failover, hasElection }
    })
    expect(failovers).toMatchObject(expected)
  })
  await fc.assert(property, { numRuns: 300 })
})

it('shows an active broker as demoted until its last demotion ends', () => {
  const full = { nodeId: 1, reason: 'disk-full', directory: '/data' }
  const manual = { nodeId: 1, reason: 'operator', directory: '' }
  const events = [
    event(10, 'brokerDemoted', manual),
    event(20, 'brokerReinstated', full),
    event(30, 'brokerFenced', { nodeId: 1 }),
    event(40, 'brokerUnfenced', { nodeId: 1 }),
    event(50, 'brokerReinstated', manual),
  ]
  const timeline = buildTimeline(state, events, [])
  expect(
    timeline.tracks.map(({ phases }) => phases.map(({ atMs, phase }) => `${atMs} ${phase}`)),
  ).toEqual([['0 demoted', '30 down', '40 demoted', '50 active'], ['0 active']])
  expect(timeline.events[3]).toMatchObject({ text: 'reinstated: disk-full /data' })
})
