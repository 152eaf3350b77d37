/** TCP between simulated processes: ordered byte streams with latency, fragmentation and loss. */
import { crc32 } from 'node:zlib'
import {
  type Address,
  type ByteSocket,
  type ByteTransport,
  type Clock,
  TransportError,
} from '@naru/base'
import type { SeededRandom } from './seeded-random.ts'
import type { SimulatedProcess } from './simulated-process.ts'
import { type Link, SimulatedSocket } from './simulated-socket.ts'
import type { TraceHash } from './trace-hash.ts'

interface Listener {
  readonly process: SimulatedProcess
  readonly accept: (socket: ByteSocket) => void
}

const fragmentChance = 0.1

export class SimulatedTransport {
  /** Maximum one-way latency. */
  maxLatencyMs = 1
  /** Probability that a write is lost, along with all later data in its direction. */
  lossChance = 0
  readonly #link: Link
  readonly #listeners = new Map<string, Listener>()
  #nextPort = 32_768

  constructor(clock: Clock, random: SeededRandom, trace?: TraceHash) {
    this.#link = {
      clock,
      latencyMs: () => 0.05 + (this.maxLatencyMs * random.below(100)) / 100,
      segment: (bytes) => {
        trace?.event(clock.monotonic(), 'bytes', crc32(bytes))
        if (random.chance(this.lossChance)) return undefined
        const splitPosition = random.chance(fragmentChance) ? random.below(bytes.length) : 0
        return splitPosition === 0
          ? [bytes]
          : [bytes.subarray(0, splitPosition), bytes.subarray(splitPosition)]
      },
    }
  }

  /** The transport of one process on `host`. */
  forProcess(host: string, process: SimulatedProcess): ByteTransport {
    return {
      listen: async ({ port }, accept) => {
        const address = { host, port: port || this.#nextPort++ }
        const key = keyOf(address)
        if (this.#listenerAt(address)) throw new TransportError('EADDRINUSE', `${key} is in use`)
        this.#listeners.set(key, { process, accept })
        return { address, close: async () => void this.#listeners.delete(key) }
      },
      connect: async (remote) => {
        await process.sleep(this.#link.latencyMs())
        const listener = this.#listenerAt(remote)
        if (listener === undefined)
          throw new TransportError('ECONNREFUSED', `Connection to ${keyOf(remote)} refused`)
        const local = { host, port: this.#nextPort++ }
        const client = new SimulatedSocket(this.#link, process, local)
        const server = new SimulatedSocket(this.#link, listener.process, remote)
        client.peer = server
        server.peer = client
        // The kernel completes the handshake even while the process is stopped.
        listener.process.setImmediate(() => {
          if (this.#listenerAt(remote) === listener) listener.accept(server)
          else server.reset()
        })
        return client
      },
    }
  }

  #listenerAt(address: Address): Listener | undefined {
    const listener = this.#listeners.get(keyOf(address))
    return listener?.process.state === 'dead' ? undefined : listener
  }
}

function keyOf({ host, port }: Address): string {
  return `${host}:${port}`
}
