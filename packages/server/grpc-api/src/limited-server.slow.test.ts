import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import { duplexPair } from 'node:stream'
import { gzipSync } from 'node:zlib'
import { MemoryPool, silentLogger } from '@naru/base'
import { RequestPipeline } from '@naru/pipeline'
import { listenOn, systemClock, systemRandom, tcpTransport } from '@naru/platform'
import { HealthImplementation } from 'grpc-health-check'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Callers } from './calls/callers.ts'
import { throughPipeline } from './calls/pipeline-call.ts'
import { limitedServer } from './limited-server.ts'

const { NGHTTP2_CANCEL, NGHTTP2_ENHANCE_YOUR_CALM, NGHTTP2_NO_ERROR } = http2.constants

/** Serves the health service, and connects to it. */
async function connect(settings: http2.Settings = {}) {
  const address = { host: '127.0.0.1', port: 0 }
  const ports = { clock: systemClock, random: systemRandom, logger: silentLogger }
  const callers = new Callers({ ...ports, cluster: { address, transportFor: () => tcpTransport } })
  const claim = vi.fn(() => true)
  const limits = { keepaliveMs: 20_000, maxIdleMs: 600_000, maxStreams: 10 }
  const { server, inject } = limitedServer(
    { ...ports, ...limits, memory: new MemoryPool(256 << 20, systemClock) },
    throughPipeline({ ...ports, callers, pipeline: new RequestPipeline(), connections: { claim } }),
  )
  const health = new HealthImplementation({ '': 'SERVING' })
  health.addToServer(server)
  const listener = net.createServer(inject)
  const { port } = await listenOn(listener, address)
  const session = http2.connect(`http://127.0.0.1:${port}`, { settings }).on('error', () => {})
  onTestFinished(() => {
    session.destroy()
    server.forceShutdown()
    listener.close()
  })
  const open = (method: string, headers = {}) => {
    const target = { ':method': 'POST', ':path': `/grpc.health.v1.Health/${method}` }
    const stream = session.request({ ...target, 'content-type': 'application/grpc', ...headers })
    return stream.on('error', () => {}).resume()
  }
  return { session, open, health, claim, inject }
}

function frame(message = Buffer.alloc(0), { isCompressed = false } = {}): Buffer {
  const header = Buffer.of(Number(isCompressed), 0, 0, 0, 0)
  header.writeUInt32BE(message.length, 1)
  return Buffer.concat([header, message])
}

describe('a health check', () => {
  it('does not claim its connection', async () => {
    const { open, claim } = await connect()
    await once(open('Check').end(frame()), 'data')
    expect(claim).not.toHaveBeenCalled()
    await once(open('Watch').end(frame()), 'data')
    expect(claim).toHaveBeenCalledOnce()
  })

  it('evicts the oldest of those whose request is withheld', async () => {
    const { open } = await connect()
    const held = Array.from({ length: 300 }, () => open('Check'))
    await once(open('Check').end(frame()), 'data')
    await expect.poll(() => held.findIndex(({ closed }) => !closed)).toBe(301 - 256)
  })

  it('evicts the oldest of those whose response is not read', async () => {
    const { open } = await connect({ initialWindowSize: 0 })
    const held = Array.from({ length: 256 }, () => open('Check').end(frame()))
    await Promise.all(held.map((stream) => once(stream, 'response')))
    open('Check')
    await expect.poll(() => held[0]?.rstCode).toBe(NGHTTP2_ENHANCE_YOUR_CALM)
  })

  it('must be small', async () => {
    const stream = (await connect()).open('Check')
    stream.write(frame(Buffer.alloc(1 << 20)).subarray(0, 2_000))
    await expect.poll(() => stream.rstCode).toBe(NGHTTP2_ENHANCE_YOUR_CALM)
  })

  it('must not be compressed', async () => {
    const stream = (await connect()).open('Check', { 'grpc-encoding': 'gzip' })
    stream.end(frame(gzipSync(''), { isCompressed: true }))
    expect(await once(stream, 'response')).toContainEqual(
      expect.objectContaining({ 'grpc-status': '12' }),
    )
  })
})

it('retires a connection with many cancellations, and keeps serving its other calls', async () => {
  const { session, open, health } = await connect()
  const watch = () => open('Watch').end(frame())
  const bystander = watch()
  const cancelled = Array.from({ length: 3_000 }, watch)
  await Promise.all([bystander, ...cancelled].map((stream) => once(stream, 'data')))
  const goaway = once(session, 'goaway')
  await Promise.all(
    cancelled.map((stream) => new Promise<void>((closed) => stream.close(NGHTTP2_CANCEL, closed))),
  )
  expect((await goaway)[0]).toBe(NGHTTP2_NO_ERROR)
  for (const status of ['NOT_SERVING', 'SERVING'] as const) {
    health.setStatus('', status)
    await once(bystander, 'data')
  }
})

it.each([
  ['an unknown method', '/unknown', 'application/grpc'],
  ['another content type', '/', 'text/plain'],
  ['a known method', '/grpc.health.v1.Health/Watch', 'application/grpc'],
])(
  'ignores a call with %s that is reset before its connection is served',
  async (_, path, type) => {
    const { inject, claim } = await connect()
    const [near, far] = duplexPair()
    const early = http2.connect('http://broker', { createConnection: () => near })
    onTestFinished(() => early.destroy())
    const sent: Buffer[] = []
    far.on('data', (chunk) => sent.push(chunk))
    const stream = early.request({ ':method': 'POST', ':path': path, 'content-type': type })
    await expect.poll(() => sent.length).toBeGreaterThan(0)
    await new Promise<void>((closed) => stream.close(NGHTTP2_CANCEL, closed))
    await using listener = net.createServer((socket) =>
      socket.once('readable', () => inject(socket)),
    )
    const socket = net.connect(await listenOn(listener, { host: '127.0.0.1', port: 0 }))
    await once(socket.end(Buffer.concat(sent)).resume(), 'close')
    expect(claim).not.toHaveBeenCalled()
  },
)
