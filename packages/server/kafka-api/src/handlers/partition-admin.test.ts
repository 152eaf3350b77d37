// Tests how the election and reassignment handlers translate between the wire protocol and
// PartitionAdmin.

import type { PartitionOutcome, Reassignment } from '@naru/admin'
import type { Clock } from '@naru/base'
import { emptyImage, type TopicImage } from '@naru/metadata'
import { kafkaErrors, type Result, type TopicPartition } from '@naru/model'
import type { Handler, HandlerContext } from '@naru/network'
import { beforeEach, describe, expect, it } from 'vitest'
import type { Ports } from '../ports.ts'
import { alterPartitionReassignments } from './alter-partition-reassignments.ts'
import { electLeaders } from './elect-leaders.ts'
import { listPartitionReassignments } from './list-partition-reassignments.ts'

const image = emptyImage()
for (const name of ['orders', 'sales']) image.topics.set(name, { name } as TopicImage)
const metadata = { image } as Ports['metadata']
const clock = { monotonic: () => 0 } as Clock

let calls: unknown[]
let stubResult: Result<PartitionOutcome[]>
let ongoing: Reassignment[]
beforeEach(() => {
  calls = []
  stubResult = []
  ongoing = []
})

const partitionAdmin: Ports['partitionAdmin'] = {
  elect: async (kind, partitions, remainingMs) => {
    calls.push([kind, partitions, remainingMs()])
    return stubResult
  },
  reassign: async (reassignments, { allowReplicationFactorChange, remainingMs }) => {
    calls.push([reassignments, allowReplicationFactorChange, remainingMs()])
    return stubResult
  },
  reassignments: (partitions) => {
    calls.push(partitions)
    return ongoing
  },
}
const ports = { metadata, partitionAdmin, clock }

async function send<Q, R>(handler: Handler<Q, R>, request: Q): Promise<unknown> {
  const { maxVersion: apiVersion } = handler.api
  return handler.handle(request, { apiVersion, listener: 'PLAINTEXT' } as HandlerContext)
}

const topicPartition = (topic: string, partition: number): TopicPartition => ({ topic, partition })
const notNeeded = kafkaErrors.ELECTION_NOT_NEEDED.withMessage('already the leader')
const timedOut = kafkaErrors.REQUEST_TIMED_OUT.withMessage('no active controller')

describe('ElectLeaders', () => {
  const elect = (
    topicPartitions: { topic: string; partitions: number[] }[] | null,
    electionType = 0,
  ) => send(electLeaders(ports), { electionType, topicPartitions, timeoutMs: 5_000 })

  it('returns results in request order', async () => {
    stubResult = [
      { ...topicPartition('sales', 2), rejection: undefined },
      { ...topicPartition('sales', 1), rejection: notNeeded },
      { ...topicPartition('orders', 0), rejection: undefined },
    ]
    const both = [
      { topic: 'sales', partitions: [2, 1] },
      { topic: 'orders', partitions: [0] },
    ]
    expect(await elect(both, 1)).toEqual({
      errorCode: 0,
      replicaElectionResults: [
        {
          topic: 'sales',
          partitionResult: [
            { partitionId: 2, errorCode: 0, errorMessage: null },
            { partitionId: 1, errorCode: 84, errorMessage: 'already the leader' },
          ],
        },
        {
          topic: 'orders',
          partitionResult: [{ partitionId: 0, errorCode: 0, errorMessage: null }],
        },
      ],
    })
    const all = [
      topicPartition('sales', 2),
      topicPartition('sales', 1),
      topicPartition('orders', 0),
    ]
    expect(calls).toEqual([['unclean', all, 5_000]])
  })

  it('lists every topic, with only the partitions that needed an election, for a null request', async () => {
    stubResult = [{ ...topicPartition('sales', 1), rejection: undefined }]
    expect(await elect(null)).toMatchObject({
      errorCode: 0,
      replicaElectionResults: [
        { topic: 'orders', partitionResult: [] },
        { topic: 'sales', partitionResult: [{ partitionId: 1, errorCode: 0 }] },
      ],
    })
    expect(calls).toEqual([['preferred', null, 5_000]])
  })

  it.each([-1, 2])('rejects election type %i without calling the controller', async (kind) => {
    expect(await elect([{ topic: 'orders', partitions: [0] }], kind)).toMatchObject({
      errorCode: 42,
      replicaElectionResults: [{ topic: 'orders', partitionResult: [{ errorCode: 42 }] }],
    })
    expect(calls).toEqual([])
  })

  it('reports a request failure at the top level and for each partition', async () => {
    stubResult = timedOut
    expect(await elect([{ topic: 'orders', partitions: [0, 1] }])).toMatchObject({
      errorCode: 7,
      replicaElectionResults: [{ partitionResult: [{ errorCode: 7 }, { errorCode: 7 }] }],
    })
    expect(await elect(null)).toMatchObject({ errorCode: 7, replicaElectionResults: [] })
  })
})

describe('AlterPartitionReassignments', () => {
  const alter = (allowReplicationFactorChange: boolean) =>
    send(alterPartitionReassignments(ports), {
      timeoutMs: 5_000,
      allowReplicationFactorChange,
      topics: [
        { name: 'sales', partitions: [{ partitionIndex: 1, replicas: [1, 2] }] },
        { name: 'orders', partitions: [{ partitionIndex: 0, replicas: null }] },
      ],
    })

  it('returns results in request order', async () => {
    stubResult = [
      { ...topicPartition('sales', 1), rejection: undefined },
      { ...topicPartition('orders', 0), rejection: notNeeded },
    ]
    expect(await alter(false)).toEqual({
      allowReplicationFactorChange: false,
      errorCode: 0,
      errorMessage: null,
      responses: [
        {
          name: 'sales',
          partitions: [{ partitionIndex: 1, errorCode: 0, errorMessage: null }],
        },
        {
          name: 'orders',
          partitions: [{ partitionIndex: 0, errorCode: 84, errorMessage: 'already the leader' }],
        },
      ],
    })
    const reassignments = [
      { ...topicPartition('sales', 1), replicas: [1, 2] },
      { ...topicPartition('orders', 0), replicas: null },
    ]
    expect(calls).toEqual([[reassignments, false, 5_000]])
  })

  it('reports a request failure at the top level and for each partition', async () => {
    stubResult = timedOut
    const both = [{ partitions: [{ errorCode: 7 }] }, { partitions: [{ errorCode: 7 }] }]
    expect(await alter(true)).toMatchObject({ errorCode: 7, responses: both })
  })
})

describe('ListPartitionReassignments', () => {
  const list = (topics: { name: string; partitionIndexes: number[] }[] | null) =>
    send(listPartitionReassignments({ partitionAdmin }), { timeoutMs: 5_000, topics })

  it('groups ongoing reassignments by topic, for all or the requested partitions', async () => {
    const replicaSets = { replicas: [3, 2, 1], adding: [3], removing: [1] }
    ongoing = [{ ...topicPartition('sales', 1), ...replicaSets }]
    const partition = {
      partitionIndex: 1,
      replicas: [3, 2, 1],
      addingReplicas: [3],
      removingReplicas: [1],
    }
    const topics = [{ name: 'sales', partitions: [partition] }]
    const expected = { errorCode: 0, errorMessage: null, topics }
    expect(await list(null)).toEqual(expected)
    expect(await list([{ name: 'sales', partitionIndexes: [0, 1] }])).toEqual(expected)
    expect(calls).toEqual([null, [topicPartition('sales', 0), topicPartition('sales', 1)]])
  })

  it('omits topics without an ongoing reassignment', async () => {
    expect(await list([{ name: 'sales', partitionIndexes: [0] }])).toMatchObject({ topics: [] })
  })
})
