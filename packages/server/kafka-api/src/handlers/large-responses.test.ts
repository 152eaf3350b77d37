import { ByteReader, ByteWriter } from '@naru/base'
import { emptyImage } from '@naru/metadata'
import { type Acl, zeroTopicId } from '@naru/model'
import { type Api, aclFilterFields, apis } from '@naru/protocol'
import { describe, expect, it } from 'vitest'
import type { Ports } from '../ports.ts'
import { describeAcls } from './acls.ts'
import { describeLogDirs } from './describe-log-dirs.ts'
import { describeTopicPartitions } from './describe-topic-partitions.ts'

/** Counts the visits of stored entries, in total and in the longest step of a response. */
class Visits {
  total = 0
  longestStep = 0

  readonly executor = {
    build: async <R>(steps: Generator<void, R>) => {
      for (let before = 0; ; before = this.total) {
        const step = steps.next()
        this.longestStep = Math.max(this.longestStep, this.total - before)
        if (step.done) return step.value
      }
    },
  }

  /** A copy of the entry, which is visited when `field` is read. */
  watch<T extends object>(entry: T, field: keyof T): T {
    const get = () => {
      this.total++
      return entry[field]
    }
    return Object.defineProperty({ ...entry }, field, { get })
  }
}

/** Returns the response as a client decodes it. */
async function send<Q, R>(
  api: Api<Q, R>,
  handler: { handle(request: never, context: never): unknown },
  request: Q,
): Promise<R> {
  const apiVersion = api.maxVersion
  const body = (await handler.handle(request as never, { apiVersion } as never)) as R
  const writer = new ByteWriter()
  api.encodeResponse(writer, apiVersion, { ...body, throttleTimeMs: 0 })
  return api.decodeResponse(new ByteReader(writer.finish()), apiVersion)
}

describe.each([3_000, 9_000])('with %i stored entries', (count) => {
  const names = Array.from({ length: count }, (_, index) => `t${10_000 + index}`)

  it('DescribeAcls groups the ACLs by pattern in short steps', async () => {
    const visits = new Visits()
    const image = emptyImage()
    for (const [index, principal] of names.entries()) {
      const pattern = { resourceType: 'TOPIC', resourceName: `t${index % 1_500}` } as const
      const entry = { principal, host: '*', operation: 'READ', permission: 'ALLOW' } as const
      const acl: Acl = { ...pattern, patternType: 'LITERAL', ...entry }
      image.acls.set(principal, visits.watch(acl, 'host'))
    }
    const ports = { access: {}, metadata: { image }, executor: visits.executor }
    const handler = describeAcls(ports as unknown as Ports)
    const { resources } = await send(apis.describeAcls, handler, aclFilterFields({}))
    expect(resources.map(({ acls }) => acls.length)).toEqual(Array(1_500).fill(count / 1_500))
    expect(visits.longestStep).toBeLessThanOrEqual(2_000)
  })

  it('DescribeLogDirs lists the replicas in short steps', async () => {
    const visits = new Visits()
    const state = { partition: 0, sizeBytes: 7, offsetLag: 0n, isFuture: false }
    const replicas = names.map((topic) => visits.watch({ topic, ...state }, 'sizeBytes'))
    const directory = { path: '/d', replicas, totalBytes: 9, usableBytes: 1, isCordoned: false }
    const ports = { describeLogDirs: async () => [directory], executor: visits.executor }
    const handler = describeLogDirs(ports as unknown as Ports)
    const { results } = await send(apis.describeLogDirs, handler, { topics: null })
    expect(results[0]?.topics.map(({ name }) => name)).toEqual(names)
    expect(visits.longestStep).toBe(1_000)
  })

  it('DescribeTopicPartitions authorizes only the topics up to the end of the page', async () => {
    const visits = new Visits()
    const image = emptyImage()
    const nodes = { replicas: [], isr: [], elr: [], lastKnownElr: [] }
    const partitions = [{ partition: 0, leader: -1, leaderEpoch: 0, ...nodes }]
    for (const name of names.toReversed())
      image.topics.set(name, { name, topicId: zeroTopicId, partitions } as never)
    const mayDescribe = (_: unknown, name: string) => {
      visits.total++
      return name >= 't12000'
    }
    const handler = describeTopicPartitions({
      access: { mayDescribe, allowedOperations: () => 0 },
      metadata: { image },
      partitions: { get: () => undefined },
      limits: { maxDescribedPartitions: 2 },
      executor: visits.executor,
    } as unknown as Ports)
    const request = { topics: [], responsePartitionLimit: 2, cursor: null }
    const { topics, nextCursor } = await send(apis.describeTopicPartitions, handler, request)
    expect(topics.map(({ name }) => name)).toEqual(['t12000', 't12001'])
    expect(nextCursor?.topicName).toBe('t12002')
    expect([visits.total, visits.longestStep]).toEqual([2_003, 1_000])
  })
})
