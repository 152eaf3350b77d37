/**
 * A TCP proxy that injects partitions, latency, bandwidth limits, resets and half-open connections.
 * As with TCP retransmission, blocked data is delivered once the partition heals.
 */
import { once } from 'node:events'
import net from 'node:net'
import { resetSocket } from '@naru/platform'

/** The backpressure threshold per connection and direction. */
const maxQueuedBytes = 1 << 20

type Packet = { readonly dueMs: number; readonly payload: Buffer | 'end' | 'reset' }

/** One direction of all proxied connections. */
class Link {
  readonly flows = new Set<Flow>()
  #isBlocked = false
  delayMs = 0
  /** Shared by all connections. */
  bytesPerSecond = Infinity
  /** When the bandwidth limit allows the next write. */
  nextWriteMs = 0
  /** The total number of bytes delivered. */
  bytes = 0

  get isBlocked(): boolean {
    return this.#isBlocked
  }

  /** Buffers all data until `heal` is called. */
  block(): void {
    this.#isBlocked = true
  }

  /** Removes the block, the delay and the bandwidth limit. */
  heal(): void {
    this.#isBlocked = false
    this.delayMs = 0
    this.bytesPerSecond = Infinity
    this.nextWriteMs = 0
    for (const flow of this.flows) flow.pump()
  }
}

/** One direction of one connection. */
class Flow {
  readonly #link: Link
  readonly #from: net.Socket
  readonly #to: net.Socket
  readonly #queue: Packet[] = []
  #queuedBytes = 0
  #timer: NodeJS.Timeout | undefined
  #isDropped = false

  constructor(link: Link, from: net.Socket, to: net.Socket) {
    this.#link = link
    this.#from = from
    this.#to = to
    link.flows.add(this)
    from.on('data', (chunk: Buffer) => this.#enqueue(chunk))
    from.on('end', () => this.#enqueue('end'))
    from.on('error', () => this.#enqueue('reset'))
    to.on('drain', () => this.pump())
    to.on('close', () => {
      clearTimeout(this.#timer)
      link.flows.delete(this)
    })
  }

  drop(): void {
    this.#isDropped = true
    this.#queue.length = 0
  }

  #enqueue(payload: Packet['payload']): void {
    if (this.#isDropped) return
    const earliestMs = this.#queue.at(-1)?.dueMs ?? 0
    const dueMs = Math.max(earliestMs, performance.now() + this.#link.delayMs)
    this.#queue.push({ dueMs, payload })
    if (typeof payload === 'object') this.#queuedBytes += payload.length
    this.pump()
  }

  pump(): void {
    clearTimeout(this.#timer)
    while (!this.#link.isBlocked && !this.#to.writableNeedDrain) {
      const next = this.#queue[0]
      if (next === undefined) break
      const remainingMs = Math.max(next.dueMs, this.#link.nextWriteMs) - performance.now()
      if (remainingMs > 0) {
        this.#timer = setTimeout(() => this.pump(), remainingMs)
        break
      }
      this.#queue.shift()
      this.#deliver(next.payload)
    }
    if (this.#queuedBytes < maxQueuedBytes) this.#from.resume()
    else this.#from.pause()
  }

  #deliver(payload: Packet['payload']): void {
    if (payload === 'end') this.#to.end()
    else if (payload === 'reset') resetSocket(this.#to)
    else {
      this.#queuedBytes -= payload.length
      this.#link.bytes += payload.length
      this.#link.nextWriteMs =
        performance.now() + (1_000 * payload.length) / this.#link.bytesPerSecond
      this.#to.write(payload)
    }
  }
}

export class TcpProxy implements AsyncDisposable {
  readonly #server: net.Server
  readonly #target: { readonly host: string; readonly port: number }
  /** The open sockets, by the side that they face. */
  readonly #sockets = { client: new Set<net.Socket>(), target: new Set<net.Socket>() }
  /** Upstream is from the client to the target; downstream is the reverse. */
  readonly upstream = new Link()
  readonly downstream = new Link()

  private constructor(target: { host: string; port: number }) {
    this.#target = target
    this.#server = net.createServer({ allowHalfOpen: true, noDelay: true }, (socket) =>
      this.#onConnection(socket),
    )
  }

  static async start(target: { host: string; port: number }): Promise<TcpProxy> {
    const proxy = new TcpProxy(target)
    proxy.#server.listen(0, '127.0.0.1')
    await once(proxy.#server, 'listening')
    return proxy
  }

  get port(): number {
    return (this.#server.address() as net.AddressInfo).port
  }

  /** Resets all connections. */
  reset(): void {
    for (const socket of this.#all()) resetSocket(socket)
  }

  /** Resets the current connections on one side without notifying the other. */
  makeHalfOpen(side: 'client' | 'target'): void {
    for (const socket of this.#sockets[side]) resetSocket(socket)
  }

  /** Discards all traffic of the current connections, like a firewall that has lost their state. */
  dropConnections(): void {
    for (const flow of [...this.upstream.flows, ...this.downstream.flows]) flow.drop()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server, 'close')
    this.#server.close()
    for (const socket of this.#all()) socket.destroy()
    await closed
  }

  #all(): net.Socket[] {
    return [...this.#sockets.client, ...this.#sockets.target]
  }

  #onConnection(client: net.Socket): void {
    const target = net.connect({ ...this.#target, allowHalfOpen: true, noDelay: true })
    for (const [side, socket] of Object.entries({ client, target })) {
      const sockets = this.#sockets[side as 'client' | 'target']
      sockets.add(socket)
      socket.on('error', () => {})
      socket.on('close', () => sockets.delete(socket))
    }
    new Flow(this.upstream, client, target)
    new Flow(this.downstream, target, client)
  }
}
