import type { Socket } from 'node:net'

/** Scrapes share a body for a second, so a client has at least this many seconds to read it. */
const maxBodies = 10

/** Bounds the memory that clients pin by requesting large bodies without reading them. */
export class ResponseBacklog {
  /** Oldest first. A connection is closed once its only response is sent. */
  readonly #unsent = new Map<Socket, Buffer>()

  /** Disconnects a client that pipelines, and those of the oldest body if there are too many. */
  add(socket: Socket, body: Buffer): void {
    if (this.#unsent.has(socket)) socket.destroy()
    if (socket.destroyed) return
    this.#unsent.set(socket, body)
    socket.once('close', () => this.#unsent.delete(socket))
    const [oldest, ...others] = new Set(this.#unsent.values())
    if (others.length < maxBodies) return
    for (const [slow, pinned] of this.#unsent) if (pinned === oldest) slow.destroy()
  }
}
