import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import net from 'node:net'
import { Failure } from '@naru/cli-kit'
import { maxBrokers, portsOf } from './port-layout.ts'

/** Below the ephemeral range, so that no outgoing connection takes a restarting broker's port. */
const firstPort = 15_000
/**
 * Ports are leased from blocks of 8 ranges, each with one port per broker: the four listener ranges
 * of port-layout.ts, a range of lock ports, and a gap. The `servicePort` of a lease lies in such a
 * gap, so a console never takes the port of another lease.
 */
const blockSize = 8 * maxBrokers
const blockCount = 15
const maxAttempts = 1000

/** The ports that are reserved for one local cluster, until this is disposed of. */
export interface PortLease extends Disposable {
  /** Kafka port of broker 1. */
  readonly basePort: number
}

/**
 * Reserves free listener ports for a cluster. The holder listens on one lock port per broker, so
 * leases never overlap, even across processes or while a broker is down, and the kernel releases
 * them when the holder exits.
 */
export async function leasePorts(brokers: number): Promise<PortLease> {
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const block = firstPort + randomInt(blockCount) * blockSize
    const lease = await tryLease(block + randomInt(maxBrokers - brokers + 1), brokers)
    if (lease !== undefined) return lease
  }
  const range = `${firstPort}-${firstPort + blockCount * blockSize - 1}`
  throw new Failure('ADDRESS_IN_USE', `No free ports for ${brokers} brokers in ${range}`, {
    hint: 'Run fewer temporary clusters at the same time',
  })
}

export async function isListening(port: number): Promise<boolean> {
  const socket = net.connect({ host: 'localhost', port })
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}

async function tryLease(basePort: number, brokers: number): Promise<PortLease | undefined> {
  using locks = new DisposableStack()
  for (let nodeId = 1; nodeId <= brokers; nodeId++) {
    const ports = portsOf(nodeId, basePort)
    const lock = await tryListen(ports.http + maxBrokers, '127.0.0.1')
    if (lock === undefined) return undefined
    locks.defer(() => lock.close())
    for (const port of Object.values(ports)) {
      // On macOS, the wildcard address does not conflict with a listener on a specific one.
      for (const host of [undefined, '127.0.0.1']) {
        await using probe = await tryListen(port, host)
        if (probe === undefined) return undefined
      }
    }
  }
  return Object.assign(locks.move(), { basePort })
}

/** Returns undefined if the port is in use. `host` defaults to the wildcard address. */
async function tryListen(port: number, host?: string): Promise<net.Server | undefined> {
  const server = net.createServer((socket) => socket.destroy())
  try {
    await once(server.listen({ port, host, exclusive: true }), 'listening')
    return server.unref()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return undefined
    throw error
  }
}
