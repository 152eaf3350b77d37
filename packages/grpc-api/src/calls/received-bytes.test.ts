import { once } from 'node:events'
import http2 from 'node:http2'
import { gzipSync } from 'node:zlib'
import {
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type sendUnaryData,
} from '@grpc/grpc-js'
import { MemoryPool } from '@naru/base'
import { systemRandom } from '@naru/platform'
import { SimulatedClock } from '@naru/simulator'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { eventually } from '../../../../test/support/eventually.ts'
import { chargeRequests } from './received-bytes.ts'

/** Requests overdraw it above 1,000,000 bytes. */
const capacityBytes = 1_600_000
const exhausted = '8'
const asItIs = (bytes: Buffer) => bytes
const codecs = {
  ...{ requestSerialize: asItIs, requestDeserialize: asItIs },
  ...{ responseSerialize: asItIs, responseDeserialize: asItIs },
}

let clock: SimulatedClock
let memory: MemoryPool
let server: Server
let session: http2.ClientHttp2Session
/** Calls of `Hold` that are in work. */
let held: sendUnaryData<Buffer>[]

beforeEach(async () => {
  held = []
  clock = new SimulatedClock()
  memory = new MemoryPool(capacityBytes, clock)
  server = new Server({
    interceptors: [chargeRequests({ memory, random: systemRandom, maxMessageBytes: 4 << 20 })],
  })
  server.addService(
    {
      Hold: { ...codecs, path: '/s/Hold', requestStream: false, responseStream: false },
      Talk: { ...codecs, path: '/s/Talk', requestStream: true, responseStream: true },
    },
    {
      Hold: (_: unknown, answer: sendUnaryData<Buffer>) => held.push(answer),
      Talk: (call: ServerDuplexStream<Buffer, Buffer>) => {
        call.on('data', ({ length }: Buffer) => call.write(Buffer.from(String(length))))
        call.on('end', () => call.end())
      },
    },
  )
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    )
  })
  session = http2.connect(`http://127.0.0.1:${port}`)
})

afterEach(() => {
  session.destroy()
  server.forceShutdown()
})

/** A call, and bytes of its messages. */
function begin(method: 'Hold' | 'Talk', ...chunks: readonly Buffer[]) {
  const headers = { ':method': 'POST', ':path': `/s/${method}`, te: 'trailers' }
  const call = session.request({ ...headers, 'content-type': 'application/grpc' })
  call.on('error', () => {})
  const ended = new Promise<http2.IncomingHttpHeaders>((resolve) => {
    call.on('response', (answer) => 'grpc-status' in answer && resolve(answer))
    call.on('trailers', resolve)
  })
  for (const chunk of chunks) call.write(chunk)
  return { call: call.resume(), ended }
}

/** The head of a message, and as much of it as was sent. */
function messageOf(bytes: number, sent = bytes): Buffer {
  const message = Buffer.alloc(5 + sent)
  message.writeUInt32BE(bytes, 1)
  return message
}

const inWork = (count: number) =>
  eventually(`${count} calls in work`, () => held.length === count || undefined)

it('refuses who has sent the most, and no others', async () => {
  const large = begin('Hold', messageOf(2_000_000, 600_000))
  const others = [300_000, 200_000].map((bytes) => begin('Hold', messageOf(bytes)))
  const refusal = await large.ended
  expect(refusal).toMatchObject({ 'grpc-status': exhausted })
  const details = Buffer.from(String(refusal['grpc-status-details-bin']), 'base64')
  expect(String(details)).toContain('google.rpc.RetryInfo')
  for (const { call } of others) call.end()
  await inWork(2)
})

it('leaves alone what is in work, and lets small calls in beside it', async () => {
  const whole = begin('Hold', messageOf(900_000))
  whole.call.end()
  await inWork(1)
  expect(await begin('Hold', messageOf(300_000)).ended).toMatchObject({ 'grpc-status': exhausted })
  begin('Hold', messageOf(1_000)).call.end()
  await inWork(2)

  held[0]?.(null, Buffer.alloc(0))
  expect(await whole.ended).toMatchObject({ 'grpc-status': '0' })
  await eventually('room for another one', async () => {
    const next = begin('Hold', messageOf(300_000))
    next.call.end()
    return (await Promise.race([next.ended, inWork(3)])) === true || undefined
  })
})

it('evicts a stalled partial message under pressure', async () => {
  const stalled = begin('Hold', messageOf(2_000_000, 900_000))
  await eventually('the bytes arrive', () => memory.usedBytes > 900_000 || undefined)
  await clock.drive(clock.pause(2_000))
  expect(await stalled.ended).toMatchObject({ 'grpc-status': exhausted })
  expect(memory.usedBytes).toBe(0)
})

it('charges a compressed message for what it may inflate to', async () => {
  const body = gzipSync(Buffer.alloc(2_000_000))
  const headers = { ':method': 'POST', ':path': '/s/Hold', 'grpc-encoding': 'gzip' }
  const call = session.request({ ...headers, 'content-type': 'application/grpc' })
  call.end(Buffer.concat([messageOf(body.length, 0).fill(1, 0, 1), body]))
  expect((await once(call, 'response'))[0]).toMatchObject({ 'grpc-status': exhausted })
})

it('counts the messages of a stream one by one', async () => {
  const messages = Array.from({ length: 5 }, () => messageOf(400_000))
  const { call, ended } = begin('Talk', ...messages)
  call.end()
  expect(await ended).toMatchObject({ 'grpc-status': '0' })
})
