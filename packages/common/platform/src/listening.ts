import type net from 'node:net'
import { type Address, Scheduler, TransportError } from '@naru/base'
import { systemClock } from './system-clock.ts'

/**
 * The kernel lowers this to `net.core.somaxconn`. Beyond Node's default of 511, it would drop the
 * SYNs of a reconnecting fleet, which then retries after 1, 3 and 7 seconds.
 */
const backlog = 65_535

/**
 * Binds `server` (port 0 picks a free port). Resolves with the bound address or rejects with a
 * TransportError.
 */
export function listenOn(server: net.Server, address: Address): Promise<Address> {
  // libuv accepts one connection per tick, so ticks must be short while more may be waiting.
  server.on('connection', () => Scheduler.of(systemClock).skipTick())
  return new Promise((resolve, reject) => {
    server.once('error', (error) => reject(transportError(error, address)))
    server.listen(address.port, address.host, backlog, () => {
      server.removeAllListeners('error')
      // Later errors concern individual connections.
      server.on('error', () => {})
      const { address: host, port } = server.address() as net.AddressInfo
      resolve({ host, port })
    })
  })
}

export function transportError(
  error: NodeJS.ErrnoException,
  { host, port }: Address,
): TransportError {
  const code = error.code ?? 'EIO'
  return new TransportError(code, `Socket error on ${host}:${port}: ${code}`, error)
}
