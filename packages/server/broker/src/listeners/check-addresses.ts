import type { ByteTransport } from '@naru/base'
import type { BrokerConfig } from '../config/config.ts'
import { addressesOf } from './listen-addresses.ts'

/** Binds and releases each listen address, so that a port in use fails before the first write. */
export async function checkListenAddresses(
  transport: ByteTransport,
  { listeners, grpc, http, internal }: BrokerConfig,
): Promise<void> {
  const addresses = [...listeners, grpc?.listen, http?.listen]
    .filter((address) => address !== undefined)
    .flatMap(({ host, port }) =>
      addressesOf(host).map((bindAddress) => ({ host: bindAddress, port })),
    )
  if (internal !== undefined) addresses.push(internal.listen)
  for (const address of addresses) {
    const server = await transport.listen(address, (socket) => socket.reset())
    await server.close()
  }
}
