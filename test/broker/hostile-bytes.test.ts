import net from 'node:net'
import { residentMb } from '@naru/bench'
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'

/** The allowed broker memory growth during an attack. */
const maxGrowthMegabytes = 200

let broker: BrokerProcess
let client: Client

beforeAll(async () => {
  broker = await BrokerProcess.start()
  client = await connect(broker.bootstrap)
})

afterAll(async () => {
  await client[Symbol.asyncDispose]()
  await broker[Symbol.asyncDispose]()
})

/** Sends the bytes and waits until the connection closes. */
function attack(chunks: readonly Buffer[]): Promise<void> {
  return new Promise((resolve) => {
    const socket = net.connect({ host: '127.0.0.1', port: broker.port })
    socket.on('error', () => {})
    socket.on('close', () => resolve())
    socket.on('connect', () => {
      for (const chunk of chunks) socket.write(chunk)
      socket.end()
    })
    socket.resume()
  })
}

async function expectHealthy(): Promise<void> {
  await using producer = client.producer()
  const sent = await producer.send({ topic: 'others', value: 'fine' })
  expect(sent.offset).toBeGreaterThanOrEqual(0n)
}

const metadataRequest = Buffer.from([
  0, 0, 0, 14, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
])

it.each<[string, () => Buffer[]]>([
  [
    'random bytes',
    () => [Buffer.from(Array.from({ length: 5_000 }, (_, i) => (i * 7919 + 13) % 251))],
  ],
  ['a huge length', () => [Buffer.from([0x06, 0x3f, 0xff, 0xff]), Buffer.alloc(1 << 20)]],
  [
    'a huge array count',
    () => [Buffer.from([0, 0, 0, 14, 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0x7f, 0xff, 0xff, 0xff])],
  ],
  ['a frame that never ends', () => [Buffer.from([0, 0x10, 0, 0]), Buffer.alloc(500_000)]],
  ['25,000 tiny requests', () => tinyRequests(5_000)],
])('%s', (_, chunks) => expectToWithstand(chunks))

it('a million tiny requests', async () => {
  await expectToWithstand(() => tinyRequests(200_000))
})

function tinyRequests(count: number): Buffer[] {
  return [Buffer.concat(Array.from({ length: count }, () => metadataRequest))]
}

/** Attacks over five connections at once. */
async function expectToWithstand(chunks: () => Buffer[]): Promise<void> {
  await expectHealthy()
  const before = await residentMb(broker.pid)
  const attacks = Array.from({ length: 5 }, () => attack(chunks()))
  await expectHealthy()
  await Promise.all(attacks)
  await expectHealthy()
  expect((await residentMb(broker.pid)) - before).toBeLessThan(maxGrowthMegabytes)
}

it('a client that never reads its responses uses bounded memory', async () => {
  await using producer = client.producer()
  await Promise.all(
    Array.from({ length: 300 }, () => producer.send({ topic: 'big', value: Buffer.alloc(50_000) })),
  )
  const before = await residentMb(broker.pid)
  const socket = net.connect({ host: '127.0.0.1', port: broker.port })
  socket.on('error', () => {})
  socket.pause()
  await new Promise((resolve) => socket.once('connect', resolve))
  for (let i = 0; i < 2_000; i++) socket.write(fetchBig(i))
  for (let i = 0; i < 20; i++) await expectHealthy()
  expect((await residentMb(broker.pid)) - before).toBeLessThan(maxGrowthMegabytes)
  socket.destroy()
})

/** A Fetch v4 request for all records of topic `big`. */
function fetchBig(correlationId: number): Buffer {
  const body = Buffer.alloc(8 + 2 + 4 + 4 + 4 + 4 + 1 + 4 + 2 + 3 + 4 + 4 + 8 + 4)
  let position = body.writeInt16BE(1, 0)
  position = body.writeInt16BE(4, position)
  position = body.writeInt32BE(correlationId, position)
  position = body.writeInt16BE(-1, position)
  position = body.writeInt32BE(-1, position)
  position = body.writeInt32BE(100, position)
  position = body.writeInt32BE(1, position)
  position = body.writeInt32BE(50_000_000, position)
  position = body.writeInt8(0, position)
  position = body.writeInt32BE(1, position)
  position = body.writeInt16BE(3, position)
  position += body.write('big', position)
  position = body.writeInt32BE(1, position)
  position = body.writeInt32BE(0, position)
  position = body.writeBigInt64BE(0n, position)
  body.writeInt32BE(50_000_000, position)
  const length = Buffer.alloc(4)
  length.writeInt32BE(body.length)
  return Buffer.concat([length, body])
}
