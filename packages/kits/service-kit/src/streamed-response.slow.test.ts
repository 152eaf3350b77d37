import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { Clock } from '@naru/base'
import { systemClock } from '@naru/platform'
import { fastify } from 'fastify'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { HttpReply } from './routes.ts'
import { StreamedResponse, type StreamedResponseOptions } from './streamed-response.ts'

vi.setConfig({ testTimeout: 30_000 })

/** Exceeds the socket buffers of both ends. */
const hugeText = 'x'.repeat(64 << 20)

/** `responses` are those of the requests so far. Their handlers never return. */
async function serve(options?: StreamedResponseOptions) {
  const app = fastify({ forceCloseConnections: true, connectionTimeout: 75_000 })
  const responses: StreamedResponse[] = []
  const sockets: Socket[] = []
  app.get('/', { config: { isLongLived: true } }, ({ socket }, reply) => {
    sockets.push(socket)
    responses.push(new StreamedResponse(reply.type('text/plain') as HttpReply, options))
  })
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  onTestFinished(() => app.close())
  const responseAt = (index: number) => vi.waitUntil(() => responses[index], { timeout: 30_000 })
  /** Sends pipelined requests, and reads nothing. */
  const connectIdle = (requests = 1) => {
    const socket = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {})
    socket.pause().write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(requests))
    onTestFinished(() => void socket.destroy())
    return socket
  }
  return { url, responseAt, connectIdle, sockets }
}

it('sends the headers at an empty write, then each part, and ends on disposal', async () => {
  const { url, responseAt } = await serve()
  const [fetching, response] = [fetch(url), await responseAt(0)]
  await response.write('')
  const received = await fetching
  expect(Object.fromEntries(received.headers)).toMatchObject({
    'content-type': 'text/plain',
    'cache-control': 'no-store',
  })
  // Slices split these three-byte characters.
  const text = '€'.repeat(100_000)
  const reading = received.text()
  await response.write(text)
  await response.write('.')
  response[Symbol.dispose]()
  expect(await reading).toBe(`${text}.`)
  expect([response.unsentBytes, response.transferredBytes]).toEqual([0, 300_001])
})

it('sends an ordinary response if it ends before it has begun', async () => {
  const { url, responseAt } = await serve()
  const [fetching, response] = [fetch(url), await responseAt(0)]
  response.end('whole')
  const received = await fetching
  expect([received.headers.get('content-length'), await received.text()]).toEqual(['5', 'whole'])
})

it('a write waits for the client, and completes when it reads', async () => {
  const { responseAt, connectIdle } = await serve()
  const socket = connectIdle()
  const response = await responseAt(0)
  const writing = response.write(hugeText)
  await once(socket, 'readable')
  expect(response.unsentBytes).toBe(hugeText.length)
  expect(response.transferredBytes).toBeLessThan(hugeText.length)
  socket.resume()
  await writing
  expect([response.unsentBytes, response.transferredBytes]).toEqual([0, hugeText.length])
})

it('a disconnect ends the writes and aborts the signals of all pipelined responses', async () => {
  const { responseAt, connectIdle } = await serve()
  const socket = connectIdle(2)
  const [first, second] = [await responseAt(0), await responseAt(1)]
  const writes = [first.write(hugeText), second.write('queued')]
  socket.resetAndDestroy()
  await Promise.all(writes)
  await vi.waitUntil(() => first.signal.aborted && second.signal.aborted, { timeout: 30_000 })
})

it('disconnects a client that stalls', async () => {
  const timers = new Set<() => void>()
  const clock: Clock = {
    ...systemClock,
    setTimer(_, expire) {
      timers.add(expire)
      return { cancel: () => void timers.delete(expire) }
    },
  }
  const { responseAt, connectIdle } = await serve({ stall: { clock, timeoutMs: 60_000 } })
  connectIdle()
  const response = await responseAt(0)
  await response.write('fits')
  expect(timers.size).toBe(0)
  const writing = response.write(hugeText)
  for (const expire of timers) expire()
  await Promise.all([writing, once(response.signal, 'abort')])
  expect(response.transferredBytes).toBeLessThan(hugeText.length)
})

it('suspends the idle timeout while the server prepares the response', async () => {
  const stall = { clock: systemClock, timeoutMs: 60_000 }
  const { responseAt, connectIdle, sockets } = await serve({ stall })
  connectIdle()
  const response = await responseAt(0)
  expect(sockets[0]?.timeout).toBe(0)
  response.end(hugeText)
  response[Symbol.dispose]()
  expect(sockets[0]?.timeout).toBe(stall.timeoutMs)
})

it('shutdown aborts the signal, and leaves the response open for its last part', async () => {
  const shutdown = new AbortController()
  const { url, responseAt } = await serve({ shutdown: shutdown.signal })
  const [fetching, response] = [fetch(url), await responseAt(0)]
  await response.write('first,')
  shutdown.abort()
  expect(response.signal.aborted).toBe(true)
  response.end('last')
  expect(await (await fetching).text()).toBe('first,last')
})
