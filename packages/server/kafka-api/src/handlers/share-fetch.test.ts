import { MemoryPool } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { emptyImage, type MetadataImage } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import type { HandlerContext } from '@naru/network'
import type { apis, RequestOf } from '@naru/protocol'
import { expect, it } from 'vitest'
import { shareFetch } from './share-fetch.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAA'
const context = { listener: 'EXTERNAL', attachToResponse() {} } as unknown as HandlerContext

/** Broker 2 leads partition 0, and partition 1 has no leader. */
function fetch(fields: Partial<RequestOf<typeof apis.shareFetch>> = {}) {
  const endpoints = [{ listener: 'EXTERNAL', host: 'two', port: 9092 }]
  const image = {
    ...emptyImage(),
    brokers: new Map([2, 3].map((nodeId) => [nodeId, { nodeId, endpoints, rack: null }])),
    topicsById: new Map([
      [topicId, { partitions: [{ leader: 2, leaderEpoch: 7 }, { leader: -1 }] }],
    ]),
  } as unknown as MetadataImage
  const fetchError = kafkaErrors.NOT_LEADER_OR_FOLLOWER
  const respond = async () => ({
    lockDurationMs: 30_000,
    partitions: [0, 1].map((partition) => ({ topicId, partition, fetchError })),
  })
  const handler = shareFetch({
    metadata: { image } as Parameters<typeof shareFetch>[0]['metadata'],
    memory: new MemoryPool(1 << 20, new SimulatedClock()),
    limits: { maxFetchBytes: 1 << 20, maxDescribedPartitions: 1 },
    sharePartitions: { fetch: respond, acknowledge: respond },
  })
  const limits = { maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0 }
  const request = { groupId: 'g', memberId: 'm', shareSessionEpoch: 0, isRenewAck: false }
  return handler.handle(
    { ...request, ...limits, shareAcquireMode: 0, topics: [], forgottenTopicsData: [], ...fields },
    context,
  )
}

it('names the current leader of a partition that has moved, and its address', async () => {
  const leaders = [
    { leaderId: 2, leaderEpoch: 7 },
    { leaderId: -1, leaderEpoch: -1 },
  ]
  expect(await fetch()).toMatchObject({
    responses: [{ partitions: leaders.map((currentLeader) => ({ currentLeader })) }],
    nodeEndpoints: [{ nodeId: 2, host: 'two', port: 9092 }],
  })
})

it.each([
  { groupId: null },
  { memberId: '' },
  { memberId: 'm'.repeat(37) },
  { shareAcquireMode: 2 },
  { isRenewAck: true, maxWaitMs: 1 },
])('rejects %j', async (fields) => {
  expect(await fetch(fields)).toMatchObject({ errorCode: kafkaErrors.INVALID_REQUEST.code })
})
