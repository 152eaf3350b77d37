import type { Address } from '@naru/base'
import type { BrokerOptions } from '../context.ts'
import { addressesOf } from './listen-addresses.ts'

/** Binds and releases each listen address, so that a port in use fails before the first write. */
export async function checkListenAddresses(options: BrokerOptions): Promise<void> {
  const { transport, config, supervisor } = options
  const { listeners, grpc, internal } = config
  // A supervisor has bound the HTTP port.
  const http = supervisor === undefined ? config.http : undefined
  const others = [grpc, ...(grpc?.named ?? []), http].flatMap((port) => port?.listen ?? [])
  const configured = [...listeners, ...others]
  const addresses: Address[] = []
  for (const { host, port } of configured) {
    for (const bindAddress of await addressesOf(host, transport))
      addresses.push({ host: bindAddress, port })
  }
  if (internal !== undefined) addresses.push(internal.listen)
  for (const address of addresses) {
    const server = await transport.listen(address, (socket) => socket.reset())
    await server.close()
  }
}
