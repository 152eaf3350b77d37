import { once } from 'node:events'
import net from 'node:net'
import { leasePorts } from '@naru/launcher'

/**
 * Returns a free port that neither the kernel nor another test will take until this process exits.
 * The other ports of a single `naru dev` broker are reserved with it.
 */
export async function reservePort(): Promise<number> {
  return (await leasePorts(1)).basePort
}

export function reservePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, reservePort))
}

/** Occupies a free port with a listening server. */
export async function occupyPort(): Promise<net.Server & { readonly port: number }> {
  const server = net.createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  return Object.assign(server, { port: (server.address() as net.AddressInfo).port })
}
