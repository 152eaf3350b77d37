import { once } from 'node:events'
import http2 from 'node:http2'
import { gzipSync } from 'node:zlib'
import type { ServerDuplexStream, sendUnaryData } from '@grpc/grpc-js'
import { MemoryPool } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { startServer } from '../testing/test-server.ts'

const eventually = (check: () => unknown) => vi.waitUntil(check, { timeout: 60_000, interval: 10 })

/** Requests overdraw this pool above 1,000,000 bytes. */
const capacityBytes = 1_600_000
const exhausted = '8'
const tailPath = '/naru.v1.ConsumerService/Tail'

let clock: SimulatedClock
let memory: MemoryPool
let session: http2.ClientHttp2Session
/** In-flight `Hold` calls. */
let held: sendUnaryData<Buffer>[]

beforeEach(async () => {
  held = []
  clock = new SimulatedClock()
  memory = new MemoryPool(capacityBytes, clock)
  const { handle, connect } = await startServer(onTestFinished, { memory })
  handle('/s/Hold', 'unary', (_: unknown, response: sendUnaryData<Buffer>) => held.push(response))
  handle('/s/Stream', 'bidi', (call: ServerDuplexStream<Buffer, Buffer>) => {
    call.on('data', ({ length }: Buffer) => call.write(Buffer.from(String(length))))
    call.on('end', () => call.end())
  })
  handle(tailPath, 'unary', (_: unknown, response: sendUnaryData<Buffer>) => held.push(response))
  session = (await connect()).session
})

/** Starts a call and writes raw message bytes to it. */
function startCall(method: 'Hold' | 'Stream' | typeof tailPath, ...chunks: readonly Buffer[]) {
  const path = method === tailPath ? method : `/s/${method}`
  const headers = { ':method': 'POST', ':path': path, te: 'trailers' }
  const call = session.request({ ...headers, 'content-type': 'application/grpc' })
  call.on('error', () => {})
  const ended = new Promise<http2.IncomingHttpHeaders>((resolve) => {
    call.on('response', (response) => 'grpc-status' in response && resolve(response))
    call.on('trailers', resolve)
  })
  for (const chunk of chunks) call.write(chunk)
  return { call: call.resume(), ended }
}

/** A message prefix that declares `bytes` bytes, followed by `sent` payload bytes. */
function messageOf(bytes: number, sent = bytes): Buffer {
  const message = Buffer.alloc(5 + sent)
  message.writeUInt32BE(bytes, 1)
  return message
}

const waitForInFlight = (count: number) => eventually(() => held.length === count || undefined)

it('rejects only the largest incomplete request', async () => {
  const large = startCall('Hold', messageOf(2_000_000, 600_000))
  const others = [300_000, 200_000].map((bytes) => startCall('Hold', messageOf(bytes)))
  const rejection = await large.ended
  expect(rejection).toMatchObject({ 'grpc-status': exhausted })
  const details = Buffer.from(String(rejection['grpc-status-details-bin']), 'base64')
  expect(String(details)).toContain('google.rpc.RetryInfo')
  for (const { call } of others) call.end()
  await waitForInFlight(2)
})

it('keeps in-flight requests and still admits small ones', async () => {
  const complete = startCall('Hold', messageOf(900_000))
  complete.call.end()
  await waitForInFlight(1)
  expect(await startCall('Hold', messageOf(300_000)).ended).toMatchObject({
    'grpc-status': exhausted,
  })
  startCall('Hold', messageOf(1_000)).call.end()
  await waitForInFlight(2)

  held[0]?.(null, Buffer.alloc(0))
  expect(await complete.ended).toMatchObject({ 'grpc-status': '0' })
  await eventually(async () => {
    const next = startCall('Hold', messageOf(300_000))
    next.call.end()
    return (await Promise.race([next.ended, waitForInFlight(3)])) === true || undefined
  })
})

it('evicts a stalled partial message under pressure', async () => {
  const stalled = startCall('Hold', messageOf(2_000_000, 900_000))
  await eventually(() => memory.usedBytes > 900_000 || undefined)
  await clock.drive(clock.sleep(2_000))
  expect(await stalled.ended).toMatchObject({ 'grpc-status': exhausted })
  expect(memory.usedBytes).toBe(0)
})

it('charges a compressed message at its maximum inflated size', async () => {
  const body = gzipSync(Buffer.alloc(2_000_000))
  const headers = { ':method': 'POST', ':path': '/s/Hold', 'grpc-encoding': 'gzip' }
  const call = session.request({ ...headers, 'content-type': 'application/grpc' })
  call.end(Buffer.concat([messageOf(body.length, 0).fill(1, 0, 1), body]))
  expect((await once(call, 'response'))[0]).toMatchObject({ 'grpc-status': exhausted })
})

it('charges the messages of a stream individually', async () => {
  const messages = Array.from({ length: 5 }, () => messageOf(400_000))
  const { call, ended } = startCall('Stream', ...messages)
  call.end()
  expect(await ended).toMatchObject({ 'grpc-status': '0' })
})

it('does not evict a Tail for the size of its cursor', async () => {
  const tail = startCall(tailPath, messageOf(100_000))
  tail.call.end()
  await waitForInFlight(1)
  using _ = memory.charge('grpc-request', memory.available('grpc-request'))
  await clock.drive(clock.sleep(60_000))
  held[0]?.(null, Buffer.alloc(0))
  await once(tail.call, 'close')
  expect(tail.call.rstCode).toBe(http2.constants.NGHTTP2_NO_ERROR)
})
