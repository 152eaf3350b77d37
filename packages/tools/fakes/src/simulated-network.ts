/**
 * Hosts, processes and message streams in virtual time. A stream delivers messages in order and
 * exactly once, or closes. Faults are random (`faults`) or injected explicitly.
 */
import {
  type AcceptStream,
  type Address,
  type MessageNetwork,
  type MessageServer,
  type MessageStream,
  type StreamService,
  TransportError,
} from '@naru/base'
import { replicationCodecs } from '@naru/rpc/replication'
import { healthyNetwork, type NetworkFaults } from './network-faults.ts'
import type { SeededRandom } from './seeded-random.ts'
import type { SimulatedClock } from './simulated-clock.ts'
import { SimulatedLinks } from './simulated-links.ts'
import { SimulatedProcess } from './simulated-process.ts'
import { SimulatedStream, type StreamEnvironment, type StreamLimits } from './simulated-stream.ts'
import type { BlockReason, Item } from './stream-queue.ts'
import { TraceHash } from './trace-hash.ts'

const minLatencyMs = 0.05
const firstFreePort = 40_000

interface Host {
  readonly name: string
  process: SimulatedProcess | undefined
  isPoweredOff: boolean
  /** The time at which the kernel finishes tearing down a killed process. */
  busyUntilMs: number
  nextPort: number
  connectDelayMs: number
}

interface Listener {
  readonly process: SimulatedProcess
  readonly accept: AcceptStream
  readonly ends: Set<MessageStream>
}

/** A caller violated the MessageNetwork contract, which is a bug. */
class NetworkMisuse extends Error {
  override readonly name = 'NetworkMisuse'
}

export interface NetworkUsage {
  readonly streams: number
  readonly listeners: number
  readonly messages: number
  readonly bytes: number
  readonly timers: number
}

const defaultLimits: StreamLimits & { readonly maxStreams: number } = {
  windowMessages: 64,
  windowBytes: 1 << 20,
  maxOverrun: 16,
  connectTimeoutMs: 20_000,
  /** Limit for the whole network, to detect unbounded growth. */
  maxStreams: 2_000,
}

export class SimulatedNetwork {
  faults: NetworkFaults = healthyNetwork
  readonly trace = new TraceHash()
  /** Bandwidths and round trips. The delays of `faults` apply in addition. */
  readonly links: SimulatedLinks
  readonly #clock: SimulatedClock
  readonly #random: SeededRandom
  readonly #limits: typeof defaultLimits
  readonly #codecs: StreamEnvironment['codecs']
  readonly #hosts = new Map<string, Host>()
  readonly #listeners = new Map<string, Listener>()
  readonly #streams = new Map<number, SimulatedStream>()
  /** The size above which a link blocks messages, by `from>to`. */
  readonly #blockedLinks = new Map<string, number>()
  /** The end time of each link stall, by `from>to`. */
  readonly #stalledLinks = new Map<string, number>()
  readonly #env: StreamEnvironment
  #nextStream = 1
  #misuse: NetworkMisuse | undefined

  constructor(
    clock: SimulatedClock,
    random: SeededRandom,
    options: Partial<typeof defaultLimits> & { readonly codecs?: StreamEnvironment['codecs'] } = {},
  ) {
    const { codecs, ...limits } = options
    this.#clock = clock
    this.#random = random
    this.links = new SimulatedLinks(clock)
    // Decoded replication messages differ in shape from the messages sent.
    this.#codecs = { replication: replicationCodecs, ...codecs }
    this.#limits = { ...defaultLimits, ...limits }
    this.#env = this.#createEnvironment()
  }

  /** Starts a process, powering on the host if needed. A host runs one process at a time. */
  start(
    name: string,
    skewMs: number | (() => number) = 0,
  ): { process: SimulatedProcess; network: MessageNetwork } {
    const host = this.#getOrCreateHost(name)
    if (host.process !== undefined) throw new Error(`Host ${name} is already running a process`)
    if (host.isPoweredOff) this.powerOn(name)
    // The kernel has cleaned up after the previous process.
    host.busyUntilMs = 0
    const process = new SimulatedProcess(this.#clock, skewMs)
    host.process = process
    this.trace.event(this.#clock.monotonic(), 'start', name)
    return { process, network: this.#networkFor(host, process) }
  }

  processOn(name: string): SimulatedProcess | undefined {
    return this.#hosts.get(name)?.process
  }

  /** SIGKILL. The kernel closes the streams within `teardownMs`, by default a random time. */
  kill(
    name: string,
    teardownMs = this.#randomDurationMs(this.#random.chance(0.2) ? 100 : 8),
  ): void {
    const host = this.#getOrCreateHost(name)
    if (host.process === undefined) return
    host.busyUntilMs = this.#clock.monotonic() + teardownMs
    this.#terminate(host, teardownMs)
  }

  /** Powers off the host, leaving its streams half-open at the peers. */
  powerLoss(name: string): void {
    const host = this.#getOrCreateHost(name)
    host.isPoweredOff = true
    this.#terminate(host, undefined)
  }

  /** Boots the host without starting a process. */
  powerOn(name: string): void {
    this.#getOrCreateHost(name).isPoweredOff = false
    this.trace.event(this.#clock.monotonic(), 'power on', name)
    this.#retry((from, to) => from === name || to === name, false)
  }

  /** SIGSTOP: defers the process's messages and timers. */
  stop(name: string): void {
    this.#hosts.get(name)?.process?.stop()
    this.trace.event(this.#clock.monotonic(), 'stop', name)
  }

  /** SIGCONT: delivers the deferred timers and messages, randomly interleaved. */
  resume(name: string): void {
    this.trace.event(this.#clock.monotonic(), 'resume', name)
    this.#hosts.get(name)?.process?.resume(this.#random.pick([0, 0.2, 5]))
    this.#retry((_, to) => to === name, false)
  }

  /** Blocks traffic in one direction. Streams stay open and connection attempts hang. */
  block(from: string, to: string): void {
    this.#blockedLinks.set(`${from}>${to}`, 0)
    this.trace.event(this.#clock.monotonic(), 'blocked', from, to)
  }

  /**
   * Blocks messages above `maxBytes` in one direction, like a wrong MTU. As in TCP, such a message
   * holds up all later ones of its stream, while new streams still connect.
   */
  blockLarge(from: string, to: string, maxBytes: number): void {
    this.#blockedLinks.set(`${from}>${to}`, maxBytes)
    this.trace.event(this.#clock.monotonic(), 'blocked', from, to, maxBytes)
  }

  /** Delays each connection that the host opens from now on, like a slow name server. */
  delayConnects(name: string, delayMs: number): void {
    this.#getOrCreateHost(name).connectDelayMs = delayMs
  }

  partition(a: string, b: string): void {
    this.block(a, b)
    this.block(b, a)
  }

  /** Unblocks both directions. Queued messages are delivered, or their streams are reset. */
  heal(a: string, b: string): void {
    const wasBlocked = [
      this.#blockedLinks.delete(`${a}>${b}`),
      this.#blockedLinks.delete(`${b}>${a}`),
    ].includes(true)
    if (!wasBlocked) return
    this.trace.event(this.#clock.monotonic(), 'heal', a, b)
    this.#retry((from, to) => (from === a && to === b) || (from === b && to === a), true)
  }

  healAll(): void {
    this.#stalledLinks.clear()
    for (const link of [...this.#blockedLinks.keys()]) {
      const [from, to] = link.split('>') as [string, string]
      this.heal(from, to)
    }
  }

  isBlocked(from: string, to: string): boolean {
    return this.#blockedLinks.get(`${from}>${to}`) === 0
  }

  /** Delays all traffic in one direction for `durationMs`. */
  stall(from: string, to: string, durationMs: number): void {
    this.#stalledLinks.set(`${from}>${to}`, this.#clock.monotonic() + durationMs)
    this.trace.event(this.#clock.monotonic(), 'stall', from, to, durationMs)
  }

  /** Streams with at least one open end, oldest first. */
  get streams(): SimulatedStream[] {
    return [...this.#streams.values()]
  }

  /** Resource counts, which must not grow while the cluster is idle. */
  get usage(): NetworkUsage {
    const queued = this.streams.map((stream) => stream.queued)
    return {
      streams: this.#streams.size,
      listeners: this.#listeners.size,
      messages: queued.reduce((sum, { messages }) => sum + messages, 0),
      bytes: queued.reduce((sum, { bytes }) => sum + bytes, 0),
      timers: [...this.#hosts.values()].reduce(
        (sum, { process }) => sum + (process?.timerCount ?? 0),
        0,
      ),
    }
  }

  /** Rethrows an earlier contract violation, in case the caller swallowed the error. */
  check(): void {
    if (this.#misuse !== undefined) throw this.#misuse
  }

  #getOrCreateHost(name: string): Host {
    const existing = this.#hosts.get(name)
    if (existing !== undefined) return existing
    const host: Host = {
      name,
      process: undefined,
      isPoweredOff: true,
      busyUntilMs: 0,
      nextPort: firstFreePort,
      connectDelayMs: 0,
    }
    this.#hosts.set(name, host)
    return host
  }

  #terminate(host: Host, teardownMs: number | undefined): void {
    const { name, process } = host
    this.trace.event(this.#clock.monotonic(), 'end', name, teardownMs ?? -1)
    if (process === undefined) return
    host.process = undefined
    process.kill()
    for (const [key, listener] of this.#listeners) {
      if (listener.process === process) this.#listeners.delete(key)
    }
    for (const stream of this.streams) {
      for (const side of [0, 1] as const) {
        if (stream.hosts[side] === name) stream.abandon(side, teardownMs)
      }
    }
    this.#retry((_, to) => to === name, false)
  }

  #retry(isAffected: (from: string, to: string) => boolean, mayReset: boolean): void {
    for (const stream of this.streams) {
      const [a, b] = stream.hosts
      if (!isAffected(a, b) && !isAffected(b, a)) continue
      stream.retry(mayReset && this.#random.chance(this.faults.resetOnHealChance))
    }
  }

  #networkFor(host: Host, process: SimulatedProcess): MessageNetwork {
    return {
      listen: (address, accept) => this.#listen(host, process, address, accept),
      open: (address, service) => this.#open(host, process, address, service),
    }
  }

  async #listen(
    host: Host,
    process: SimulatedProcess,
    address: Address,
    accept: AcceptStream,
  ): Promise<MessageServer> {
    if (address.host !== host.name) {
      throw new TransportError(
        'EADDRNOTAVAIL',
        `Host ${host.name} cannot listen on non-local address ${address.host}`,
      )
    }
    const port = address.port === 0 ? host.nextPort++ : address.port
    const key = addressKey({ host: host.name, port })
    if (this.#listeners.has(key))
      throw new TransportError('EADDRINUSE', `Address ${key} is already in use`)
    const listener = { process, accept, ends: new Set<MessageStream>() }
    this.#listeners.set(key, listener)
    return {
      address: { host: host.name, port },
      close: async () => {
        if (this.#listeners.get(key) === listener) this.#listeners.delete(key)
        for (const end of listener.ends) end.reset()
        listener.ends.clear()
        await process.sleep(0)
      },
    }
  }

  #open(
    host: Host,
    opener: SimulatedProcess,
    { host: to, port }: Address,
    service: StreamService,
  ): MessageStream {
    if (this.#streams.size >= this.#limits.maxStreams) {
      this.#reportMisuse(`Open streams reached the limit of ${this.#limits.maxStreams}`)
    }
    const id = this.#nextStream++
    const isHanging = this.#random.chance(this.faults.hangChance)
    const hosts = [host.name, to] as const
    this.trace.event(this.#clock.monotonic(), 'open', id, host.name, to, port, service)
    const options = { id, service, hosts, port, opener, isHanging, setupMs: host.connectDelayMs }
    const stream = new SimulatedStream(this.#env, options)
    this.#streams.set(id, stream)
    return stream.opener
  }

  #createEnvironment(): StreamEnvironment {
    return {
      clock: this.#clock,
      links: this.links,
      limits: this.#limits,
      codecs: this.#codecs,
      delayMs: () => this.#delayMs(),
      blockReason: (stream, link, item) => this.#blockReason(stream, link, item),
      accept: (stream) => this.#accept(stream),
      deliveryOutcome: (from, to) => this.#deliveryOutcome(from, to),
      below: (limit) => this.#random.below(limit),
      trace: ({ id }, kind, ...fields) =>
        this.trace.event(this.#clock.monotonic(), kind, id, ...fields),
      reportMisuse: (problem) => this.#reportMisuse(problem),
      onFinished: (stream) => this.#removeStream(stream),
    }
  }

  #blockReason(
    stream: SimulatedStream,
    [from, to]: readonly [string, string],
    item: Item,
  ): BlockReason | undefined {
    const host = this.#hosts.get(to)
    if (host === undefined || host.isPoweredOff) return 'off'
    const link = `${from}>${to}`
    const maxBytes = this.#blockedLinks.get(link) ?? Number.POSITIVE_INFINITY
    if (maxBytes === 0 || (item.kind === 'message' && item.bytes > maxBytes)) return 'blocked'
    const remainingStallMs = (this.#stalledLinks.get(link) ?? 0) - this.#clock.monotonic()
    if (remainingStallMs > 0) return remainingStallMs
    if (item.kind !== 'open') return undefined
    // The handshake also needs the reverse direction.
    if (this.isBlocked(to, from)) return 'blocked'
    const busyMs = host.busyUntilMs - this.#clock.monotonic()
    if (busyMs > 0) return busyMs
    const listener = this.#listeners.get(addressKey({ host: to, port: stream.port }))
    return listener?.process.state === 'stopped' ? 'stopped' : undefined
  }

  #accept(stream: SimulatedStream): SimulatedProcess | undefined {
    const listener = this.#listeners.get(addressKey({ host: stream.hosts[1], port: stream.port }))
    if (listener === undefined) return undefined
    const end = stream.acceptAs(listener.process)
    listener.ends.add(end)
    listener.accept(end, stream.service)
    return listener.process
  }

  #removeStream(stream: SimulatedStream): void {
    this.#streams.delete(stream.id)
    const listener = this.#listeners.get(addressKey({ host: stream.hosts[1], port: stream.port }))
    const end = stream.acceptor
    if (end !== undefined) listener?.ends.delete(end)
  }

  #deliveryOutcome(from: string, to: string): 'arrives' | 'resets' | 'half-open' {
    const { resetChance, halfOpenChance, stallChance, maxStallMs } = this.faults
    if (this.#random.chance(stallChance)) this.stall(from, to, this.#randomDurationMs(maxStallMs))
    if (this.#random.chance(resetChance)) return 'resets'
    return this.#random.chance(halfOpenChance) ? 'half-open' : 'arrives'
  }

  #delayMs(): number {
    const { delayMs, tailChance, tailMs } = this.faults
    const tail = this.#random.chance(tailChance) ? this.#randomDurationMs(tailMs) : 0
    const uniform = (this.#random.uint32() + 1) / 2 ** 32
    return minLatencyMs - delayMs * Math.log(uniform) + tail
  }

  /** Returns a duration in [0, limitMs) with microsecond resolution. */
  #randomDurationMs(limitMs: number): number {
    return this.#random.below(Math.max(1, Math.round(limitMs * 1_000))) / 1_000
  }

  #reportMisuse(problem: string): never {
    this.#misuse ??= new NetworkMisuse(problem)
    throw this.#misuse
  }
}

function addressKey({ host, port }: Address): string {
  return `${host}:${port}`
}
