import { once } from 'node:events'
import net from 'node:net'
import { type ByteSocket, TimeSlicer } from '@naru/base'
import { expect, it, vi } from 'vitest'
import { systemClock } from './system-clock.ts'
import { tcpTransport } from './tcp-transport.ts'

/** Exceeds the kernel's socket buffers. */
const unreadBytes = 50_000_000

async function pair(): Promise<{ socket: ByteSocket; reader: net.Socket; end(): void }> {
  const accepted = Promise.withResolvers<ByteSocket>()
  const server = await tcpTransport.listen({ host: '127.0.0.1', port: 0 }, accepted.resolve)
  const reader = net.connect(server.address).pause()
  await once(reader, 'connect')
  const socket = await accepted.promise
  socket.handle({ data() {}, drain() {}, close() {} })
  const end = () => {
    reader.destroy()
    void server.close()
  }
  return { socket, reader, end }
}

it('calls onFlushed once the kernel has accepted the entire write', async () => {
  const { socket, reader, end } = await pair()
  const flushed: string[] = []
  socket.write([Buffer.of(1), Buffer.of(2)], () => flushed.push('small'))
  socket.write([Buffer.of(3), Buffer.alloc(unreadBytes)], () => flushed.push('large'))
  await vi.waitFor(() => expect(flushed).toEqual(['small']))
  expect(socket.queuedBytes).toBeGreaterThan(0)
  reader.resume()
  await vi.waitFor(() => expect(flushed).toEqual(['small', 'large']), 10_000)
  end()
})

it('does not call onFlushed if the connection closes first', async () => {
  const { socket, end } = await pair()
  const flushed = vi.fn()
  socket.write([Buffer.alloc(unreadBytes)], flushed)
  const closed = new Promise<void>((resolve) => {
    socket.handle({ data() {}, drain() {}, close: () => resolve() })
  })
  socket.reset()
  await closed
  expect(flushed).not.toHaveBeenCalled()
  end()
})

it('accepts many connections between two slices of a saturated event loop', {
  tags: 'linux-tcp',
}, async () => {
  let nowMs = 0
  using _time = vi.spyOn(systemClock, 'monotonic').mockImplementation(() => nowMs)
  const accepted: ByteSocket[] = []
  const server = await tcpTransport.listen({ host: '127.0.0.1', port: 0 }, (socket) => {
    nowMs += 0.25
    accepted.push(socket)
  })
  const clients = Array.from({ length: 100 }, () => net.connect(server.address))
  const slicer = new TimeSlicer(systemClock)
  let slices = 0
  for (; accepted.length < clients.length; slices++) {
    await slicer.yield()
    nowMs += 10
  }
  for (const client of clients) client.destroy()
  for (const socket of accepted) socket.reset()
  await server.close()
  expect(slices).toBeLessThan(25)
})
