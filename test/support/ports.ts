import { once } from 'node:events'
import net from 'node:net'

/** Occupies a free port with a listening server. */
export async function occupyPort(): Promise<net.Server & { readonly port: number }> {
  const server = net.createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  return Object.assign(server, { port: (server.address() as net.AddressInfo).port })
}

/** Returns a port that is currently free. */
export async function freePort(): Promise<number> {
  const server = await occupyPort()
  server.close()
  await once(server, 'close')
  return server.port
}
