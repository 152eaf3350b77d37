import { once } from 'node:events'
import net from 'node:net'
import { hasPorts, portsOf } from './port-layout.ts'

/**
 * Below the ephemeral port range, so that no outgoing connection takes a restarting broker's port.
 */
const range = { first: 15_000, last: 19_600 } as const

/** Finds a base port for which all listener ports of all brokers are currently free. */
export async function findFreeBasePort(brokers: number): Promise<number> {
  for (;;) {
    const basePort = range.first + Math.floor(Math.random() * (range.last - range.first))
    if (!hasPorts(brokers, basePort)) continue
    const ids = Array.from({ length: brokers }, (_, index) => index + 1)
    const ports = ids.flatMap((nodeId) => Object.values(portsOf(nodeId, basePort)))
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return basePort
  }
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

/** Checks the wildcard address. */
async function isFree(port: number): Promise<boolean> {
  const server = net.createServer().listen(port)
  try {
    await once(server, 'listening')
  } catch {
    return false
  }
  server.close()
  await once(server, 'close')
  return true
}
