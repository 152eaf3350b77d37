import type net from 'node:net'
import { type Address, TransportError } from '@naru/base'

/**
 * Binds `server` (port 0 picks a free port). Resolves with the bound address or rejects with a
 * TransportError.
 */
export function listenOn(server: net.Server, address: Address): Promise<Address> {
  return new Promise((resolve, reject) => {
    server.once('error', (error) => reject(transportError(error, address)))
    server.listen(address.port, address.host, () => {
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
