import { once } from 'node:events'
import net from 'node:net'
import { expect, it } from 'vitest'
import { resetSocket } from './reset-socket.ts'

/** Exceeds the kernel's socket buffers. */
const unreadBytes = 50_000_000

it.each<[string, (socket: net.Socket) => unknown]>([
  ['that is idle', () => {}],
  ['that is shutting down', (socket) => socket.end()],
  ['that is flushing data after end()', (socket) => socket.end(Buffer.alloc(unreadBytes))],
])('closes a connection %s', async (_, before) => {
  const server = net.createServer((socket) => socket.on('error', () => {}).pause())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = net.connect({ port: (server.address() as net.AddressInfo).port })
  await once(socket, 'connect')
  const errors: unknown[] = []
  socket.on('error', (error) => errors.push(error))
  const closed = once(socket, 'close')
  before(socket)
  resetSocket(socket)
  await closed
  expect(errors).toEqual([])
  server.close()
})
