import { ByteReader, ByteWriter } from '@naru/base'
import { emptyImage } from '@naru/metadata'
import { zeroTopicId } from '@naru/model'
import { closeConnection, type HandlerContext } from '@naru/network'
import { apis, type ResponseOf } from '@naru/protocol'
import { expect, it } from 'vitest'
import { BatchExecutor } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'
import { metadata } from './metadata.ts'

type Response = ResponseOf<typeof apis.metadata>

/** Describing a partition takes 10 µs of virtual time. */
function setUp(
  topicCount: number,
  partitionCount: number,
  mayDescribe?: (topic: string) => boolean,
) {
  const image = emptyImage()
  const endpoints = [{ listener: 'CLIENT', host: 'localhost', port: 9092 }]
  const directories = { directories: ['d'], offlineDirectories: [] }
  for (const nodeId of [1, 2]) {
    const broker = { nodeId, endpoints, rack: null, isFenced: false, ...directories }
    image.brokers.set(nodeId, broker as never)
  }
  const state = {
    leader: 2,
    leaderEpoch: 0,
    replicas: [2, 1],
    isr: [2, 1],
    directories: ['d', 'd'],
  }
  for (let index = 0; index < topicCount; index++) {
    const partitions = Array.from({ length: partitionCount }, (_, partition) => ({
      ...state,
      partition,
    }))
    image.topics.set(`t${index}`, { name: `t${index}`, topicId: zeroTopicId, partitions } as never)
  }
  const loop = { nowMs: 0, pauses: [0], onPause() {} }
  const local = { isOnline: true }
  const get = () => {
    loop.nowMs += 0.01
    return local
  }
  const executor = new BatchExecutor({
    monotonic: () => loop.nowMs,
    setImmediate: (callback) =>
      void setImmediate(() => {
        loop.pauses.push(loop.nowMs)
        loop.onPause()
        callback()
      }),
  })
  const cluster = { controllerId: 1 }
  const access = mayDescribe && { mayDescribe: (_: unknown, name: string) => mayDescribe(name) }
  const ports = { nodeId: 1, metadata: { image }, partitions: { get }, cluster, executor, access }
  const handler = metadata(ports as unknown as Ports)
  const send = (apiVersion: number, onClose: HandlerContext['onClose'], listener = 'CLIENT') => {
    const context = { apiVersion, listener, onClose } as HandlerContext
    return handler.handle({ topics: null } as never, context)
  }
  const describeAll = async (apiVersion = 12) =>
    ({ ...((await send(apiVersion, () => {})) as object), throttleTimeMs: 0 }) as Response
  return { image, local, loop, send, describeAll }
}

function longestStepMs({ pauses, nowMs }: { pauses: number[]; nowMs: number }): number {
  const times = [...pauses, nowMs]
  return Math.max(...times.slice(1).map((ms, index) => ms - (times[index] as number)))
}

function encode(response: Response, version: number): Buffer {
  const writer = new ByteWriter()
  apis.metadata.encodeResponse(writer, version, response)
  return writer.finish()
}

it.each([
  [200, 100],
  [1, 20_000],
  [20_000, 1],
])('describes %i topics of %i partitions in short steps', async (topics, partitions) => {
  const { loop, describeAll } = setUp(topics, partitions)
  const response = await describeAll()
  expect(response.topics.flatMap((topic) => topic.partitions)).toHaveLength(20_000)
  expect(longestStepMs(loop)).toBeLessThan(50)
})

it.each([10_000, 20_000])('authorizes each of %i topics once, in short steps', async (count) => {
  let checks = 0
  const { loop, describeAll } = setUp(count, 1, (topic) => {
    checks++
    loop.nowMs += 0.01
    return topic === 't7'
  })
  expect((await describeAll()).topics.map(({ name }) => name)).toEqual(['t7'])
  expect(checks).toBe(count)
  expect(longestStepMs(loop)).toBeLessThan(50)
})

it('lists a leader that is fenced while the response is built', async () => {
  const { image, loop, describeAll } = setUp(100, 100)
  loop.onPause = () => image.brokers.set(2, { ...image.brokers.get(2)!, isFenced: true })
  const { brokers, topics } = await describeAll()
  const leaders = topics.flatMap(({ partitions }) => partitions.map(({ leaderId }) => leaderId))
  expect(new Set(leaders)).toEqual(new Set([2, -1]))
  expect(brokers.map(({ nodeId }) => nodeId)).toEqual([1, 2])
})

it('omits a topic that is deleted while all topics are described', async () => {
  const { image, loop, describeAll } = setUp(100, 100)
  loop.onPause = () => void image.topics.delete('t99')
  const { topics } = await describeAll()
  expect(topics.map(({ name }) => name)).toEqual([...image.topics.keys()])
})

it('does not build the responses of clients that have disconnected', async () => {
  const { loop, send, describeAll } = setUp(100, 100)
  const disconnects: (() => void)[] = []
  const abandoned = Array.from({ length: 5 }, () => send(12, (close) => disconnects.push(close)))
  const next = describeAll()
  for (const disconnect of disconnects) disconnect()
  expect(await Promise.all(abandoned)).toEqual(Array(5).fill(closeConnection))
  expect((await next).topics).toHaveLength(100)
  // One whole response, and the first step of each other.
  expect(loop.nowMs).toBeLessThan(200)
})

it('reuses the description of a large topic until one of its inputs changes', async () => {
  const { image, local, send, describeAll } = setUp(1, 200)
  const endpoints = [{ listener: 'OTHER', host: 'localhost', port: 9093 }]
  image.brokers.set(3, { ...image.brokers.get(2)!, nodeId: 3, endpoints } as never)
  const partitionsOf = async () => (await describeAll()).topics[0]?.partitions ?? []
  let previous = await partitionsOf()
  const lastAfter = async (change: () => void) => {
    expect(await partitionsOf()).toBe(previous)
    change()
    previous = await partitionsOf()
    return previous.at(-1)
  }
  const { partitions } = image.topics.get('t0')!
  const elect = () => partitions.splice(199, 1, { ...partitions[199]!, leader: 1 })
  expect(await lastAfter(elect)).toMatchObject({ leaderId: 1 })
  const add = () => partitions.push({ ...partitions[199]!, partition: 200 })
  expect(await lastAfter(add)).toMatchObject({ partitionIndex: 200 })
  const otherListener = (await send(12, () => {}, 'OTHER')) as Response
  expect(otherListener.topics[0]?.partitions[0]).toMatchObject({ offlineReplicas: [2] })
  const fence = () => image.brokers.set(2, { ...image.brokers.get(2)!, isFenced: true })
  expect(await lastAfter(fence)).toMatchObject({ leaderId: 1, offlineReplicas: [2] })
  const failDirectory = () => Object.assign(local, { isOnline: false })
  expect(await lastAfter(failDirectory)).toMatchObject({ leaderId: -1, offlineReplicas: [2, 1] })
})

it('encodes ahead the same bytes as a single pass, in every version', async () => {
  const { describeAll } = setUp(3, 400)
  for (let version = 0; version <= apis.metadata.maxVersion; version++) {
    const response = await describeAll(version)
    const bytes = encode(response, version)
    expect(bytes.equals(encode(structuredClone(response), version))).toBe(true)
    expect(bytes.equals(encode(response, version))).toBe(true)
    expect(apis.metadata.decodeResponse(new ByteReader(bytes), version).topics).toHaveLength(3)
  }
})

it.each([
  ['omits a stopping broker that leads nothing', [1], [2]],
  ['lists a stopping broker that still leads a partition', [2], [1, 2]],
  ['lists the stopping brokers if there are no others', [1, 2], [1, 2]],
])('%s', async (_, stopping, expected) => {
  const { image, describeAll } = setUp(1, 1)
  for (const id of stopping)
    image.brokers.set(id, { ...image.brokers.get(id)!, isShuttingDown: true })
  const { brokers, controllerId } = await describeAll()
  expect(brokers.map(({ nodeId }) => nodeId)).toEqual(expected)
  expect(expected).toContain(controllerId)
})
