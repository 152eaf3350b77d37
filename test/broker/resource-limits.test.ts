// A real broker that is short of descriptors or disk space. See docs/reference/BROKER-RESOURCES.md.
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import http2 from 'node:http2'
import net from 'node:net'
import { connect } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { type Api, apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import * as requests from '../support/requests.ts'
import { reservePort } from '../support/reserved-ports.ts'
import { SmallDisk } from '../support/small-disk.ts'
import { WireClient } from '../support/wire-client.ts'

const large = requests.batch(['x'.repeat(900_000)])
const small = requests.batch(['x'.repeat(10_000)])
const storageError = kafkaErrors.KAFKA_STORAGE_ERROR.code

async function send<Q, R>(broker: BrokerProcess, api: Api<Q, R>, version: number, request: Q) {
  await using client = new WireClient(broker.bootstrap)
  const response = await client.request(api, version, request)
  if (typeof response === 'string') throw new Error(`The connection is ${response}:\n${broker.log}`)
  return response
}

function createTopic(broker: BrokerProcess, name: string, numPartitions = 1) {
  return send(
    broker,
    apis.createTopics,
    7,
    requests.create([requests.newTopic(name, { numPartitions })]),
  )
}

async function produce(broker: BrokerProcess, topic: string, records = large) {
  const { responses } = await send(broker, apis.produce, 9, requests.produce([{ topic, records }]))
  return responses[0]?.partitionResponses[0]?.errorCode
}

function untilProduceReturns(broker: BrokerProcess, topic: string, errorCode: number) {
  return eventually(
    `error code ${errorCode} from ${topic}`,
    async () => (await produce(broker, topic)) === errorCode || undefined,
    30_000,
  )
}

function untilOffsetCommits(broker: BrokerProcess, name: string) {
  const partition = {
    partitionIndex: 0,
    committedOffset: 1n,
    committedLeaderEpoch: -1,
    committedMetadata: 'm'.repeat(4_000),
  }
  return eventually('a committed offset', async () => {
    await send(broker, apis.findCoordinator, 4, { key: 'g', keyType: 0, coordinatorKeys: ['g'] })
    const { topics } = await send(broker, apis.offsetCommit, 8, {
      groupId: 'g',
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1n,
      topics: [{ name, topicId: '', partitions: [partition] }],
    })
    return topics[0]?.partitions[0]?.errorCode === 0 || undefined
  })
}

it('serves clients, peers and probes while idle sockets flood every listener', async () => {
  const [grpc, http, peer] = [await reservePort(), await reservePort(), await reservePort()]
  await using broker = await BrokerProcess.start(
    [
      `naru.grpc.listeners=127.0.0.1:${grpc}`,
      `naru.http.listeners=127.0.0.1:${http}`,
      `naru.internal.listeners=127.0.0.1:${peer}`,
      `controller.quorum.voters=1@127.0.0.1:${peer}`,
    ],
    { maxDescriptors: 256 },
  )
  using sockets = new DisposableStack()
  for (const port of [grpc, http, peer, broker.port]) {
    for (let count = 0; count < 260; count++) {
      const socket = net.connect(port, '127.0.0.1').on('error', () => {})
      sockets.defer(() => void socket.destroy())
      await once(socket.resume(), 'connect').catch(() => {})
    }
  }
  expect((await fetch(`http://127.0.0.1:${http}/healthz/ready`)).status).toBe(200)
  for (const port of [peer, grpc]) {
    const session = http2.connect(`http://127.0.0.1:${port}`)
    await once(session, 'remoteSettings')
    session.destroy()
  }

  const partitions = Array.from({ length: 300 }, (_, partition) => ({ topic: 'wide', partition }))
  await createTopic(broker, 'wide', partitions.length)
  await send(
    broker,
    apis.produce,
    9,
    requests.produce(partitions.map((partition) => ({ ...partition, records: small }))),
  )
  expect(broker.log).not.toContain('EMFILE')
  await broker.kill()
  await broker.restart()
  const { responses } = await send(
    broker,
    apis.fetch,
    12,
    requests.fetch(partitions, { maxBytes: 8 << 20 }),
  )
  expect(responses[0]?.partitions.map(({ records }) => records?.length)).toEqual(
    partitions.map(() => small.length),
  )
  expect(broker.log).not.toContain('EMFILE')
}, 120_000)

it('a disk full of records rejects produces until records are deleted', async (context) => {
  using disk = SmallDisk.mount(80)
  if (disk === undefined) return context.skip('mounting is not permitted')
  await using broker = await BrokerProcess.start([`log.dirs=${disk.path}`])
  await createTopic(broker, 'greedy')
  await untilProduceReturns(broker, 'greedy', storageError)

  await untilOffsetCommits(broker, 'greedy')
  await createTopic(broker, 'late')
  expect(existsSync(`${disk.path}/late-0`)).toBe(false)
  const topics = [{ name: 'greedy', partitions: [{ partitionIndex: 0, offset: -1n }] }]
  await send(broker, apis.deleteRecords, 2, { topics, timeoutMs: 10_000 })
  await untilProduceReturns(broker, 'late', 0)
}, 120_000)

it('restarts, serves reads and deletes topics on a disk that another process fills', async (context) => {
  using disk = SmallDisk.mount(200)
  if (disk === undefined) return context.skip('mounting is not permitted')
  await using broker = await BrokerProcess.start([`log.dirs=${disk.path}`])
  for (const topic of ['greedy', 'modest']) await createTopic(broker, topic)
  for (let count = 0; count < 40; count++) await untilProduceReturns(broker, 'greedy', 0)

  disk.fill()
  expect(await produce(broker, 'greedy', small)).toBeOneOf([0, storageError])
  expect(await produce(broker, 'modest')).toBe(storageError)
  await broker.kill()
  disk.fill()
  await broker.restart()
  await untilOffsetCommits(broker, 'greedy')
  const { responses } = await send(broker, apis.fetch, 12, requests.fetch([{ topic: 'greedy' }]))
  expect(responses[0]?.partitions[0]?.records?.length).toBeGreaterThanOrEqual(large.length)

  disk.fill()
  await using client = await connect(broker.bootstrap)
  await client.admin.deleteTopic('greedy')
  await untilProduceReturns(broker, 'modest', 0)
  expect(await broker.stop()).toBe(0)
}, 120_000)

it('names a read-only disk as the reason why it cannot start', async (context) => {
  using disk = SmallDisk.mount(1)
  if (disk === undefined) return context.skip('mounting is not permitted')
  disk.fail()
  await expect(BrokerProcess.start([`log.dirs=${disk.path}`])).rejects.toThrow(
    `Cannot lock ${disk.path}: EROFS`,
  )
})

it('max.connections can be lowered at runtime, but not to 0', async () => {
  await using broker = await BrokerProcess.start()
  await using admin = new WireClient(broker.bootstrap)
  const setLimit = (value: string) =>
    admin.request(
      apis.incrementalAlterConfigs,
      1,
      requests.alter('1', [['max.connections', requests.operations.set, value]], { type: 4 }),
    )
  expect(await setLimit('0')).not.toMatchObject({ responses: [{ errorCode: 0 }] })
  expect(await setLimit('1')).toMatchObject({ responses: [{ errorCode: 0 }] })
  await expect(createTopic(broker, 'orders')).rejects.toThrow(/closed|ECONNRESET/)
})

it('serves new clients and probes while stalled and keep-alive sockets fill the pools', async () => {
  const http = await reservePort()
  await using broker = await BrokerProcess.start([`naru.http.listeners=127.0.0.1:${http}`], {
    maxDescriptors: 256,
  })
  using sockets = new DisposableStack()
  const open = (port: number, text: string) => {
    const socket = net.connect(port, '127.0.0.1').on('error', () => {})
    sockets.defer(() => void socket.destroy())
    socket.write(text)
    return socket
  }
  for (let count = 0; count < 100; count++) {
    open(broker.port, '\0')
    const probe = open(http, 'GET /healthz/ready HTTP/1.1\r\nHost: localhost\r\n\r\n')
    const response = await new Promise((resolve) => probe.on('data', resolve).on('close', resolve))
    expect(String(response)).toContain('HTTP/1.1')
  }
  expect((await createTopic(broker, 'orders')).topics).toMatchObject([{ errorCode: 0 }])
})
