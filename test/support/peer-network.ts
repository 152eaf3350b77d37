/** A proxy for each ordered pair of brokers, to inject partitions, delays and resets. */
import { TcpProxy } from '@naru/fakes'

export class PeerNetwork implements AsyncDisposable {
  /** By source broker id, then by target broker id. */
  readonly #proxies = new Map<number, Map<number, TcpProxy>>()

  static async start(brokers: ReadonlyMap<number, { internalPort: number }>): Promise<PeerNetwork> {
    const network = new PeerNetwork()
    for (const from of brokers.keys()) {
      const proxies = new Map<number, TcpProxy>()
      network.#proxies.set(from, proxies)
      for (const [to, { internalPort: port }] of brokers) {
        if (to !== from) proxies.set(to, await TcpProxy.start({ host: '127.0.0.1', port }))
      }
    }
    return network
  }

  /** The proxy addresses through which `from` reaches its peers. */
  addressesFor(from: number): ReadonlyMap<number, string> {
    const proxies = [...(this.#proxies.get(from) ?? [])]
    return new Map(proxies.map(([to, { port }]) => [to, `127.0.0.1:${port}`]))
  }

  /** Blocks traffic from `from` to `to`, regardless of which side opened the connection. */
  block(from: number, to: number): void {
    this.#links(from, to).forEach((link) => {
      link.block()
    })
  }

  /** Partitions one broker from all others, in one direction or both. */
  isolate(id: number, direction: 'both' | 'outbound' | 'inbound' = 'both'): void {
    for (const peerId of this.#proxies.keys()) {
      if (peerId === id) continue
      if (direction !== 'inbound') this.block(id, peerId)
      if (direction !== 'outbound') this.block(peerId, id)
    }
  }

  /** Removes all partitions, delays and throttles, and delivers the blocked data. */
  heal(): void {
    for (const { upstream, downstream } of this.#all()) {
      upstream.heal()
      downstream.heal()
    }
  }

  /** Resets all connections. */
  reset(): void {
    for (const proxy of this.#all()) proxy.reset()
  }

  delay(from: number, to: number, delayMs: number): void {
    this.#links(from, to).forEach((link) => {
      link.delayMs = delayMs
    })
  }

  throttle(from: number, to: number, bytesPerSecond: number): void {
    this.#links(from, to).forEach((link) => {
      link.bytesPerSecond = bytesPerSecond
    })
  }

  /** Resets the connections between two brokers on the side of `id` only. */
  makeHalfOpen(id: number, peerId: number): void {
    this.#proxy(id, peerId).makeHalfOpen('client')
    this.#proxy(peerId, id).makeHalfOpen('target')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#all()].map((proxy) => proxy[Symbol.asyncDispose]()))
  }

  #links(from: number, to: number) {
    return [this.#proxy(from, to).upstream, this.#proxy(to, from).downstream]
  }

  /** The proxy for the connections that `from` opens to `to`. */
  #proxy(from: number, to: number): TcpProxy {
    const proxy = this.#proxies.get(from)?.get(to)
    if (proxy === undefined) throw new Error(`No proxy from broker ${from} to broker ${to}`)
    return proxy
  }

  *#all(): Generator<TcpProxy> {
    for (const proxies of this.#proxies.values()) yield* proxies.values()
  }
}
