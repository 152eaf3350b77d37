import type { Readable } from 'node:stream'

/**
 * Joins the chunks that a socket has buffered. Call it before handing the socket to an HTTP/2
 * server. Node 26 feeds the chunks to the session one by one, and if a malformed one destroys the
 * session, the next causes an uncaught exception.
 */
export function joinBufferedChunks(socket: Readable): void {
  if (socket.readableLength > 0) socket.unshift(socket.read(socket.readableLength))
}
