import type { Address, ByteSocket, ByteTransport, Clock } from '@naru/base'
import { socketPair } from '@naru/network'
import { formatAddress } from '../config/addresses.ts'

export interface LoopbackTransportOptions {
  readonly transport: Pick<ByteTransport, 'connect'>
  readonly clock: Clock
  readonly localAddresses: readonly Address[]
  /** Accepts the server side of an in-process connection. */
  readonly accept: (socket: ByteSocket) => void
}

/**
 * Transport for a client embedded in the broker. Connections to the local broker bypass the kernel,
 * which would dominate their cost. Other brokers are reached over the network.
 */
export function loopbackTransport({
  transport,
  clock,
  localAddresses,
  accept,
}: LoopbackTransportOptions): Pick<ByteTransport, 'connect'> {
  const local = new Set(localAddresses.map(formatAddress))
  return {
    async connect(address, timeoutMs) {
      if (!local.has(formatAddress(address))) return transport.connect(address, timeoutMs)
      const [clientSocket, serverSocket] = socketPair(clock, address)
      accept(serverSocket)
      return Object.assign(clientSocket, { isAuthenticated: true })
    },
  }
}
