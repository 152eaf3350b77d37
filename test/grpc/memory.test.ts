// gRPC readers of highly compressed records, against a broker with the smallest memory budget.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import http2 from 'node:http2'
import { promisify } from 'node:util'
import { connect } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { GrpcStub } from '../support/grpc-stub.ts'
import type { Report } from '../support/overload.ts'

const topic = 'compressed'
const position = { earliest: {} }
let broker: BrokerProcess

beforeAll(async () => {
  broker = await BrokerProcess.start([
    'naru.grpc.listeners=127.0.0.1:0',
    'offsets.topic.num.partitions=1',
    'share.coordinator.state.topic.num.partitions=1',
    `queued.max.request.bytes=${16 << 20}`,
  ])
  await using client = await connect(broker.bootstrap)
  await client.admin.createTopic(topic, { partitions: 1 })
  const producer = client.producer({ compression: 'zstd' })
  for (let count = 0; count < 40; count++)
    await producer.send({ topic, value: Buffer.alloc(900_000) })
})

afterAll(() => broker?.[Symbol.asyncDispose]())

it('Fetch applies max_bytes to decompressed records', async () => {
  using stub = new GrpcStub(broker.grpcAddress, 'ConsumerService')
  const response = await stub.call('Fetch', { topic, maxBytes: 2_000_000 })
  expect(response['records']).toHaveLength(2)
  expect(response['nextOffset']).toBe('2')
})

it.each(['Tail', 'Consume'])('unread %s streams are evicted and others proceed', async (method) => {
  using stalled = new GrpcStub(broker.grpcAddress, 'ConsumerService')
  const calls = Array.from({ length: 15 }, (_, index) => {
    if (method === 'Tail') return stalled.openStream(method, { topic, position })
    const call = stalled.openStream(method)
    call.write({ start: { group: `stalled-${index}`, topics: [topic], autoOffsetReset: position } })
    return call
  })
  for (const call of calls) call.on('error', () => {})
  const evicted = new RegExp(`${method}.*call-evicted`)
  await eventually('a stream is evicted', () => evicted.test(broker.log) || undefined)
  using stub = new GrpcStub(broker.grpcAddress, 'ConsumerService')
  expect((await stub.call('Fetch', { topic }, 30_000))['records']).toHaveLength(1)
  for (const call of calls) call.cancel()
})

it('unread Receive streams are evicted, and a worker that reads gets every record', async () => {
  await using client = await connect(broker.bootstrap)
  const startOf = async (group: string) => {
    const configs = { 'share.auto.offset.reset': 'earliest' }
    await client.admin.configs.alter({ kind: 'group', name: group }, configs)
    return { start: { group, topics: [topic], creditRecords: 40 } }
  }
  using stalled = new GrpcStub(broker.grpcAddress, 'QueueService')
  const calls = Array.from({ length: 15 }, () => stalled.openStream('Receive'))
  for (const [index, call] of calls.entries())
    call.on('error', () => {}).write(await startOf(`stalled-queue-${index}`))
  await eventually('an eviction', () => /Receive.*call-evicted/.test(broker.log) || undefined)
  for (const call of calls) call.cancel()
  using stub = new GrpcStub(broker.grpcAddress, 'QueueService')
  const worker = stub.bidiStream('Receive')
  worker.send(await startOf('reading-queue'))
  const deliveries = () => worker.all('batch').flatMap((batch) => batch['deliveries'])
  await worker.until('all records', () => deliveries().length === 40 || undefined)
  worker.call.cancel()
})

function openCall(session: http2.ClientHttp2Session, path: string) {
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' }
  return session.request(headers).on('error', () => {})
}

it('closes the connection with the most calls at the call limit', async () => {
  const session = http2.connect(`http://${broker.grpcAddress}`, { maxSessionMemory: 100 })
  session.on('error', () => {})
  const isClosed = () => session.closed || session.destroyed
  await once(session, 'connect')
  for (let count = 1; count <= 12_001 && !isClosed(); count++) {
    openCall(session, '/naru.v1.ConsumerService/Tail')
    // After a burst of thousands of calls to any server, Node's client reports a flood and closes.
    if (count % 500 === 0) await new Promise((resolve) => session.ping(resolve))
  }
  await eventually('the limit is reached', () => /call-limit-reached/.test(broker.log) || undefined)
  await eventually('the connection is closed', () => isClosed() || undefined)
  session.destroy()
  using stub = new GrpcStub(broker.grpcAddress, 'ConsumerService')
  expect((await stub.call('Fetch', { topic }))['records']).toHaveLength(1)
})

it('an overload by clients of both protocols loses no acknowledged record', async () => {
  const offset = Number(broker.grpcAddress.split(':')[1]) - broker.port
  const script = `${import.meta.dirname}/../support/overload.ts`
  const args = [script, broker.bootstrap, '--seconds=2', '--clients=4', `--grpc-offset=${offset}`]
  const report: Report = JSON.parse((await promisify(execFile)(process.execPath, args)).stdout)
  expect(report.lost).toBe(0)
})
