import { once } from 'node:events'
import net from 'node:net'

/**
 * Below the ephemeral port range and above the range of `leasePorts`. Each vitest worker has
 * its own subrange, so no other test takes a port while its broker is down.
 */
const basePort = 20_000
const portsPerWorker = 750
const maxWorkers = 16
const workerBasePort =
  basePort + portsPerWorker * (Number(process.env['VITEST_POOL_ID'] ?? 0) % maxWorkers)
const reserved = new Set<number>()

/** Returns free ports that the kernel will not assign to other sockets. */
export async function reservePorts(count: number): Promise<number[]> {
  const ports: number[] = []
  while (ports.length < count) {
    const port = workerBasePort + Math.floor(Math.random() * portsPerWorker)
    if (reserved.has(port) || !(await isFree(port))) continue
    reserved.add(port)
    ports.push(port)
  }
  return ports
}

/** Whether the port can currently be bound on the loopback interface. */
export async function isFree(port: number): Promise<boolean> {
  const server = net.createServer().listen(port, '127.0.0.1')
  try {
    await once(server, 'listening')
  } catch {
    return false
  }
  server.close()
  await once(server, 'close')
  return true
}
