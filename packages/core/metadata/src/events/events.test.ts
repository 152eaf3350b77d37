import { beforeEach, describe, expect, it } from 'vitest'
import { cloneImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { idOf, TestCluster } from '../testing/cluster.ts'
import { replayWithEvents } from './events.ts'

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1, 2, 3)
})

/** Returns the events of the last command that `act` runs. */
function eventsOf(act: () => void) {
  const before = cloneImage(cluster.image)
  act()
  return replayWithEvents(before, cluster.records)
}

const orders = { topic: 'orders', topicId: idOf(1), partition: 0 }

it('fencing emits broker, leader and ISR events with timestamp and cause', () => {
  cluster.topic([1, 2])
  cluster.nowMs = 7_000
  const change = { timestampMs: 7_000, cause: 'session timeout' }
  expect(eventsOf(() => cluster.fence(1))).toEqual([
    { type: 'brokerFenced', nodeId: 1, ...change },
    { type: 'leaderElected', ...orders, leader: 2, previous: 1, leaderEpoch: 1, ...change },
    { type: 'isrShrunk', ...orders, isr: [2], nodes: [1], ...change },
  ])
  expect(eventsOf(() => cluster.start(1))).toMatchObject([
    { type: 'brokerRegistered', nodeId: 1, cause: 'registerBroker' },
  ])
  expect(eventsOf(() => cluster.unfence(1))).toMatchObject([{ type: 'brokerUnfenced', nodeId: 1 }])
  expect(eventsOf(() => void cluster.propose([1, 2]))).toMatchObject([
    { type: 'isrExpanded', isr: [1, 2], nodes: [1] },
  ])
})

it('re-registering an unfenced broker emits brokerFenced first', () => {
  expect(eventsOf(() => cluster.start(1)).map(({ type }) => type)).toEqual([
    'brokerFenced',
    'brokerRegistered',
  ])
})

it.each([
  ['clean', 'clean restart'],
  ['process-crash', 'registerBroker'],
] as const)('a fencing by a restart after a %s exit has the cause %s', (shutdownKind, cause) => {
  const [fencing] = eventsOf(() => cluster.startAfter(shutdownKind, 1))
  expect(fencing).toMatchObject({ type: 'brokerFenced', cause })
})

it('topic creation and deletion events carry the topic name', () => {
  expect(eventsOf(() => cluster.topic([1]))).toMatchObject([
    { type: 'topicCreated', topic: 'orders', topicId: idOf(1) },
  ])
  const deletion = { type: 'deleteTopic', name: 'orders', topicId: idOf(0) } as const
  expect(eventsOf(() => cluster.runOrThrow(deletion))).toMatchObject([
    { type: 'topicDeleted', topic: 'orders', topicId: idOf(1) },
  ])
})

it('an unclean election emits uncleanElection', () => {
  cluster.topic([1, 2], { 'min.insync.replicas': '1' })
  cluster.propose([1])
  cluster.fence(1)
  const candidate = { ...cluster.key(2), lastEpoch: 0, logEndOffset: 5n }
  const elected = eventsOf(() =>
    cluster.runOrThrow({
      type: 'electLeaders',
      kind: 'unclean',
      isManual: true,
      partitions: [{ topicId: idOf(1), partition: 0, candidates: [candidate] }],
    }),
  )
  expect(elected).toMatchObject([
    { type: 'uncleanElection', ...orders, leader: 2, isManual: true, electionCause: 'operator' },
    { type: 'leaderElected', ...orders, leader: 2, previous: -1 },
    { type: 'isrExpanded', isr: [2], nodes: [2] },
  ])
})

it('emits events for shutdowns, reassignments, feature changes and unregistration', () => {
  cluster.topic([1, 2])
  const stopping = eventsOf(() =>
    cluster.runOrThrow({ type: 'controlledShutdown', ...cluster.key(2) }),
  )
  expect(stopping).toMatchObject([{ type: 'brokerShuttingDown', nodeId: 2 }, { type: 'isrShrunk' }])
  const reassignment = { topicId: idOf(1), partition: 0, replicas: [1, 3] }
  const reassigned = eventsOf(() =>
    cluster.runOrThrow({
      type: 'reassignPartitions',
      allowReplicationFactorChange: true,
      partitions: [reassignment],
    }),
  )
  expect(reassigned).toMatchObject([{ type: 'reassignmentStarted', replicas: [1, 3, 2] }])
  expect(eventsOf(() => void cluster.propose([1, 3]))).toMatchObject([
    { type: 'leaderElected', leader: 1, previous: 1 },
    { type: 'isrExpanded', nodes: [3] },
    { type: 'reassignmentEnded', replicas: [1, 3] },
  ])
  const upgraded = eventsOf(() =>
    cluster.runOrThrow({
      type: 'updateFeatures',
      updates: [{ name: 'metadata.version', level: 30, upgradeType: 1 }],
      validateOnly: false,
    }),
  )
  expect(upgraded).toMatchObject([
    { type: 'featureChanged', name: 'metadata.version', level: 30, previous: 29 },
  ])
  cluster.fence(2)
  const removed = eventsOf(() => cluster.runOrThrow({ type: 'unregisterBroker', nodeId: 2 }))
  expect(removed).toMatchObject([{ type: 'brokerUnregistered', nodeId: 2 }])
})

describe('partitionStates records', () => {
  /** Expands the states to the records that a full change of each partition would have. */
  function expand(record: MetadataRecord): MetadataRecord[] {
    if (record.type !== 'partitionStates') return [record]
    const { partitions } = cluster.image.topicsById.get(record.topicId)!
    return record.partitions.map((it) => ({
      ...partitions[it.partition]!,
      ...it,
      type: 'partition',
    }))
  }

  function createTopics(): void {
    for (const [index, name] of ['orders', 'payments'].entries()) {
      const assignments = [
        [1, 2, 3],
        [2, 1, 3],
        [3, 2, 1],
      ].map((replicas, partition) => ({ partition, replicas }))
      const counts = { partitions: -1, replicationFactor: -1 }
      const topic = { name, ...counts, assignments, configs: [] }
      cluster.runOrThrow({
        type: 'createTopic',
        topic,
        topicId: idOf(index + 1),
        validateOnly: false,
      })
    }
  }

  const reassignment = { topicId: idOf(1), partition: 0, replicas: [1, 2] }
  const steps: (() => void)[] = [
    () => cluster.fence(1),
    () => cluster.fence(2),
    () => cluster.start(1),
    () => cluster.unfence(1),
    () => void cluster.propose([1, 3]),
    () =>
      cluster.runOrThrow({
        type: 'reassignPartitions',
        allowReplicationFactorChange: true,
        partitions: [reassignment],
      }),
    () => cluster.fence(3),
    () => cluster.runOrThrow({ type: 'controlledShutdown', ...cluster.key(1) }),
  ]

  it('produce the same events as full partition records', () => {
    createTopics()
    const events = steps.flatMap((step) => {
      const before = cloneImage(cluster.image)
      const compact = eventsOf(step)
      expect(compact).toEqual(replayWithEvents(before, cluster.records.flatMap(expand)))
      return compact
    })
    expect(new Set(events.map(({ type }) => type))).toEqual(
      new Set([
        ...['brokerFenced', 'brokerRegistered', 'brokerUnfenced', 'brokerShuttingDown'],
        ...['leaderElected', 'isrShrunk', 'isrExpanded', 'reassignmentStarted'],
      ]),
    )
  })

  it('are diffed against earlier changes in the same batch', () => {
    cluster.topic([1, 2, 3])
    const { image, partition } = cluster
    const state = { ...partition, leader: 2, leaderEpoch: 1, isr: [2, 3] }
    const next = { ...state, isr: [2] }
    const records: MetadataRecord[] = [
      { type: 'partitionStates', topicId: idOf(1), partitions: [state] },
      { type: 'partition', ...state, addingReplicas: [4], replicas: [1, 2, 3, 4] },
      { type: 'partitionStates', topicId: idOf(1), partitions: [next] },
    ]
    const change = { timestampMs: -1, cause: '' }
    expect(replayWithEvents(image, records)).toEqual([
      { type: 'leaderElected', ...orders, leader: 2, previous: 1, leaderEpoch: 1, ...change },
      { type: 'isrShrunk', ...orders, isr: [2, 3], nodes: [1], ...change },
      { type: 'reassignmentStarted', ...orders, replicas: [1, 2, 3, 4], ...change },
      { type: 'isrShrunk', ...orders, isr: [2], nodes: [3], ...change },
    ])
  })
})
