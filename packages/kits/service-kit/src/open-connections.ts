import type { Server, Socket } from 'node:net'

/**
 * Bounds the connections of a service that authenticates its callers. Connections cannot be limited
 * per user, because a reverse proxy may use one for many users, and rejecting new ones would let
 * idle connections lock everyone out. At the limit, a new connection therefore replaces the one
 * that has gone longest without an authenticated request. request-limits.ts limits each user's
 * requests instead.
 */
export class OpenConnections {
  /** By remote address, which a TLS socket has in common with its TCP socket. */
  readonly #connections = new Map<string, { readonly socket: Socket; requests: number }>()

  constructor(server: Server, maxConnections: number) {
    server.on('connection', (socket) => {
      if (socket.remoteAddress === undefined) return void socket.destroy()
      const key = keyOf(socket)
      const connection = { socket, requests: 0 }
      this.#connections.set(key, connection)
      socket.once('close', () => {
        if (this.#connections.get(key) === connection) this.#connections.delete(key)
      })
      if (this.#connections.size > maxConnections) this.#evict()
    })
  }

  /** Protects the connection from eviction until the returned function is called. */
  pin(socket: Socket): () => void {
    const key = keyOf(socket)
    const connection = this.#connections.get(key)
    if (connection === undefined) return () => {}
    connection.requests++
    return () => {
      connection.requests--
      // Move the connection to the end of the map, because eviction starts at the front.
      if (this.#connections.get(key) !== connection) return
      this.#connections.delete(key)
      this.#connections.set(key, connection)
    }
  }

  #evict(): void {
    for (const [key, { socket, requests }] of this.#connections) {
      if (requests > 0) continue
      this.#connections.delete(key)
      socket.destroy()
      return
    }
  }
}

function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`
}
