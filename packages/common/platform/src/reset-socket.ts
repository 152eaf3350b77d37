import type { Socket } from 'node:net'

/**
 * Aborts a connection, discarding unsent data. Resetting a socket during shutdown fails (libuv
 * returns EINVAL) and leaks the handle, which keeps the process alive. Such a socket has no unsent
 * data, so it is destroyed instead.
 */
export function resetSocket(socket: Socket): void {
  const { writableEnded, writableLength, writableFinished } = socket
  const isShuttingDown = writableEnded && writableLength === 0 && !writableFinished
  if (isShuttingDown) socket.destroy()
  else socket.resetAndDestroy()
}
