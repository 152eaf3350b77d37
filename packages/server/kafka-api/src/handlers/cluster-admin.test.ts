// Tests how the quorum and cluster handlers translate between the wire protocol and ClusterAdmin.

import type { ClusterAdmin, FeatureUpdate, QuorumStatus } from '@naru/admin'
import { SimulatedClock } from '@naru/fakes'
import { emptyImage } from '@naru/metadata'
import { type KafkaError, kafkaErrors, type VoterKey, zeroTopicId } from '@naru/model'
import type { Handler, HandlerContext } from '@naru/network'
import { describe, expect, it } from 'vitest'
import type { Ports } from '../ports.ts'
import { addRaftVoter } from './add-raft-voter.ts'
import { describeCluster } from './describe-cluster.ts'
import { describeQuorum } from './describe-quorum.ts'
import { removeRaftVoter } from './remove-raft-voter.ts'
import { unregisterBroker } from './unregister-broker.ts'
import { updateFeatures } from './update-features.ts'

const directoryId = 'AAAAAAAAAAAAAAAAAAAAEA'
const unknown = { logEndOffset: -1n, lastFetchMs: -1, lastCaughtUpMs: -1 }

const status: QuorumStatus = {
  leaderId: 2,
  leaderEpoch: 7,
  highWatermark: 1n << 40n,
  voters: [
    { nodeId: 2, directoryId, logEndOffset: 90n, lastFetchMs: 1_000, lastCaughtUpMs: 1_000 },
    { nodeId: 3, directoryId, ...unknown },
  ],
  observers: [{ nodeId: 9, directoryId: zeroTopicId, ...unknown }],
  impairedVoters: [],
  soleRoles: [],
  nodes: [{ nodeId: 2, endpoints: [{ listener: 'internal', host: 'h', port: 9291 }] }],
}

/** Records calls and returns the same configurable error from each. */
class FakeCluster implements ClusterAdmin {
  health(): Promise<never> {
    return Promise.reject(new Error('Kafka handlers must not call health()'))
  }

  readonly controllerId = 2
  readonly calls: unknown[] = []
  error: KafkaError | undefined

  async quorum() {
    return this.error ?? status
  }

  async addVoter(voter: VoterKey, timeoutMs: number) {
    return this.#record('add', { ...voter, timeoutMs })
  }

  async removeVoter(voter: VoterKey) {
    return this.#record('remove', voter)
  }

  async transferLeader(nodeId: number) {
    return this.#record('transfer', nodeId)
  }

  async setDemoted() {
    return undefined
  }

  async unregisterBroker(nodeId: number) {
    return this.#record('unregister', nodeId)
  }

  async updateFeatures(
    updates: readonly FeatureUpdate[],
    options: { validateOnly: boolean; timeoutMs: number },
  ) {
    return this.#record('features', { updates, ...options })
  }

  #record(operation: string, args: unknown) {
    this.calls.push([operation, args])
    return this.error
  }
}

const image = emptyImage()
image.clusterId = 'cluster'
const metadata = { image } as Ports['metadata']

async function send<Q, R>(handler: Handler<Q, R>, request: Q, apiVersion = handler.api.maxVersion) {
  const context = { apiVersion, listener: 'PLAINTEXT' } as HandlerContext
  return handler.handle(request, context)
}

describe('DescribeQuorum', () => {
  const buildRequest = (...topics: readonly [name: string, ...partitions: number[]][]) => ({
    topics: topics.map(([topicName, ...partitions]) => ({
      topicName,
      partitions: partitions.map((partitionIndex) => ({ partitionIndex })),
    })),
  })

  it('returns voters, observers and endpoints, with -1 for unknown values', async () => {
    const response = await send(
      describeQuorum({ cluster: new FakeCluster() }),
      buildRequest(['__cluster_metadata', 0]),
    )
    const unknownState = { logEndOffset: -1n, lastFetchTimestamp: -1n, lastCaughtUpTimestamp: -1n }
    expect(response).toEqual({
      errorCode: 0,
      errorMessage: '',
      topics: [
        {
          topicName: '__cluster_metadata',
          partitions: [
            {
              partitionIndex: 0,
              errorCode: 0,
              errorMessage: '',
              leaderId: 2,
              leaderEpoch: 7,
              highWatermark: 1n << 40n,
              currentVoters: [
                {
                  replicaId: 2,
                  replicaDirectoryId: directoryId,
                  logEndOffset: 90n,
                  lastFetchTimestamp: 1_000n,
                  lastCaughtUpTimestamp: 1_000n,
                },
                { replicaId: 3, replicaDirectoryId: directoryId, ...unknownState },
              ],
              observers: [{ replicaId: 9, replicaDirectoryId: zeroTopicId, ...unknownState }],
              impairedVoters: [],
              soleRoles: [],
            },
          ],
        },
      ],
      nodes: [{ nodeId: 2, listeners: [{ name: 'INTERNAL', host: 'h', port: 9291 }] }],
    })
  })

  it.each([
    ['another topic', buildRequest(['orders', 0])],
    ['another partition', buildRequest(['__cluster_metadata', 1])],
    ['an additional partition', buildRequest(['__cluster_metadata', 0, 1])],
    ['an additional topic', buildRequest(['__cluster_metadata', 0], ['orders', 0])],
    [
      'the metadata partition twice',
      buildRequest(['__cluster_metadata', 0], ['__cluster_metadata', 0]),
    ],
  ])('returns UNKNOWN_TOPIC_OR_PARTITION for %s', async (_, request) => {
    const response = await send(describeQuorum({ cluster: new FakeCluster() }), request)
    expect(response).toMatchObject({
      errorCode: 0,
      topics: request.topics.map(({ partitions }) => ({
        partitions: partitions.map(() => ({ errorCode: 3, currentVoters: [], leaderId: 0 })),
      })),
      nodes: [],
    })
  })

  it('reports a failure as a top-level error', async () => {
    const cluster = new FakeCluster()
    cluster.error = kafkaErrors.NOT_CONTROLLER.withMessage('no active controller')
    const response = await send(
      describeQuorum({ cluster }),
      buildRequest(['__cluster_metadata', 0]),
    )
    expect(response).toEqual({
      errorCode: 41,
      errorMessage: 'no active controller',
      topics: [],
      nodes: [],
    })
  })
})

// Only AddRaftVoter has a timeout field.
describe.each([
  ['AddRaftVoter', 'add', addRaftVoter, { timeoutMs: 40_000 }],
  ['RemoveRaftVoter', 'remove', removeRaftVoter, {}],
] as const)('%s', (_, operation, createHandler, timeout) => {
  const createPorts = (cluster: FakeCluster) => ({ cluster, metadata, clock: new SimulatedClock() })
  const change = (fields: { clusterId?: string; voterId?: number; directory?: string }) => ({
    clusterId: fields.clusterId ?? null,
    timeoutMs: 40_000,
    voterId: fields.voterId ?? 4,
    voterDirectoryId: fields.directory ?? directoryId,
    listeners: [],
    ackWhenCommitted: true,
  })

  it.each([{}, { clusterId: 'cluster' }])('forwards a request with %j', async (fields) => {
    const cluster = new FakeCluster()
    const response = await send(createHandler(createPorts(cluster)) as Handler, change(fields))
    expect(response).toEqual({ errorCode: 0, errorMessage: null })
    expect(cluster.calls).toEqual([[operation, { nodeId: 4, directoryId, ...timeout }]])
  })

  it.each([
    [{ clusterId: 'another' }, 'INCONSISTENT_CLUSTER_ID'],
    [{ clusterId: '' }, 'INCONSISTENT_CLUSTER_ID'],
    [{ voterId: -1 }, 'INVALID_REQUEST'],
    [{ directory: zeroTopicId }, 'INVALID_REQUEST'],
  ] as const)('rejects %j with %s without calling the controller', async (fields, name) => {
    const cluster = new FakeCluster()
    const response = await send(createHandler(createPorts(cluster)) as Handler, change(fields))
    expect(response).toMatchObject({ errorCode: kafkaErrors[name].code })
    expect(cluster.calls).toEqual([])
  })

  it('propagates a controller error', async () => {
    const cluster = new FakeCluster()
    cluster.error = kafkaErrors.DUPLICATE_VOTER.withMessage('already a voter')
    const response = await send(createHandler(createPorts(cluster)) as Handler, change({}))
    expect(response).toEqual({ errorCode: 126, errorMessage: 'already a voter' })
  })
})

describe('UnregisterBroker', () => {
  it('forwards the broker id and propagates errors', async () => {
    const cluster = new FakeCluster()
    const handler = unregisterBroker({ cluster })
    expect(await send(handler, { brokerId: 5 })).toMatchObject({ errorCode: 0 })
    expect(cluster.calls).toEqual([['unregister', 5]])
    cluster.error = kafkaErrors.BROKER_ID_NOT_REGISTERED.withMessage('not registered')
    expect(await send(handler, { brokerId: 6 })).toMatchObject({ errorCode: 102 })
  })
})

describe('UpdateFeatures', () => {
  const clock = new SimulatedClock()
  const update = (feature: string, upgradeType: number, allowDowngrade = false) => {
    return { feature, maxVersionLevel: 3, upgradeType, allowDowngrade }
  }
  const buildRequest = (...featureUpdates: ReturnType<typeof update>[]) => {
    return { timeoutMs: 7_000, featureUpdates, validateOnly: true }
  }

  it('forwards all upgrade types in one call with the request timeout', async () => {
    const cluster = new FakeCluster()
    const request = buildRequest(
      update('a', 1),
      update('b', 2),
      update('c', 3),
      update('d', 1, true),
    )
    const response = await send(updateFeatures({ cluster, clock }), request)
    expect(response).toMatchObject({ errorCode: 0, errorMessage: null })
    expect(response).toHaveProperty('results.length', 4)
    const kinds = ['upgrade', 'safe-downgrade', 'unsafe-downgrade', 'unsafe-downgrade']
    const updates = ['a', 'b', 'c', 'd'].map((feature, index) => {
      return { feature, level: 3, kind: kinds[index] }
    })
    expect(cluster.calls).toEqual([['features', { updates, validateOnly: true, timeoutMs: 7_000 }]])
  })

  it.each([0, 4, -1])('rejects upgrade type %i without calling the controller', async (kind) => {
    const cluster = new FakeCluster()
    const response = await send(
      updateFeatures({ cluster, clock }),
      buildRequest(update('a', 1), update('b', kind)),
    )
    expect(response).toMatchObject({ errorCode: 95, results: [] })
    expect(cluster.calls).toEqual([])
  })

  it('reports a rejection as a top-level error', async () => {
    const cluster = new FakeCluster()
    cluster.error = kafkaErrors.INVALID_UPDATE_VERSION.withMessage('too high')
    const response = await send(updateFeatures({ cluster, clock }), buildRequest(update('a', 1)))
    expect(response).toMatchObject({ errorCode: 95, errorMessage: 'too high', results: [] })
  })
})

describe('DescribeCluster', () => {
  const broker = (nodeId: number, { isFenced }: { isFenced: boolean }) => ({
    nodeId,
    brokerEpoch: 1n,
    incarnationId: zeroTopicId,
    metadataDirectory: zeroTopicId,
    rack: null,
    hostId: null,
    shardId: 0,
    endpoints: [{ listener: 'PLAINTEXT', host: 'h', port: 9091 + nodeId }],
    directories: [],
    features: [],
    isFenced,
    isShuttingDown: false,
    offlineDirectories: [],
  })
  const twoBrokers = emptyImage()
  twoBrokers.brokers.set(1, broker(1, { isFenced: false })).set(2, broker(2, { isFenced: true }))

  it.each([
    [false, [1]],
    [true, [1, 2]],
  ])(
    'includeFencedBrokers=%s lists brokers %j and the controller',
    async (includeFencedBrokers, ids) => {
      const ports = {
        nodeId: 2,
        cluster: new FakeCluster(),
        metadata: { image: twoBrokers } as Ports['metadata'],
      }
      const request = {
        includeClusterAuthorizedOperations: false,
        endpointType: 1,
        includeSymptoms: false,
      }
      const response = await send(describeCluster(ports), { ...request, includeFencedBrokers })
      expect(response).toMatchObject({
        controllerId: 2,
        brokers: ids.map((brokerId) => ({ brokerId, isFenced: brokerId === 2 })),
      })
    },
  )

  it.each([
    [true, '/data', ['sick']],
    [false, 'a directory', []],
  ])(
    'with DESCRIBE=%s shows the demoted %s and the symptoms %j',
    async (isAllowed, directory, symptoms) => {
      const image = emptyImage()
      image.brokers.set(1, broker(1, { isFenced: false }))
      image.demotions.set(1, [{ directoryId: zeroTopicId, path: '/data', reason: 'disk-full' }])
      const ports = {
        nodeId: 1,
        cluster: new FakeCluster(),
        metadata: { image } as Ports['metadata'],
        access: { allows: () => isAllowed } as unknown as Ports['access'],
        health: {
          clusterSymptoms: async () => ['sick'],
          clusterWarnings: async () => ['sick'],
          damagedLogs: () => [],
        },
      }
      const request = {
        includeClusterAuthorizedOperations: false,
        endpointType: 1,
        includeFencedBrokers: true,
        includeSymptoms: true,
      }
      expect(await send(describeCluster(ports), request)).toMatchObject({
        brokers: [{ demotions: [{ reason: 'disk-full', directory }] }],
        symptoms,
        retentionWarnings: symptoms,
        pacingWarnings: symptoms,
      })
    },
  )

  it('lists the responding broker when all brokers are fenced', async () => {
    const image = emptyImage()
    for (const id of [1, 2]) image.brokers.set(id, broker(id, { isFenced: true }))
    const ports = {
      nodeId: 2,
      cluster: new FakeCluster(),
      metadata: { image } as Ports['metadata'],
    }
    const request = {
      includeClusterAuthorizedOperations: false,
      endpointType: 1,
      includeSymptoms: false,
    }
    const response = await send(describeCluster(ports), { ...request, includeFencedBrokers: false })
    expect(response).toMatchObject({ brokers: [{ brokerId: 2 }] })
  })
})
