/** The HTTP probes of a test cluster's brokers. */
import type { ClusterBroker } from './cluster-broker.ts'
import { eventually } from './eventually.ts'
import { reservePorts } from './reserved-ports.ts'

/** Takes effect at the next startup of each broker. */
export async function enableHttp(brokers: readonly ClusterBroker[]): Promise<void> {
  const ports = await reservePorts(brokers.length)
  for (const [index, { settings }] of brokers.entries()) {
    settings.set('naru.http.listeners', `127.0.0.1:${ports[index]}`)
  }
}

/** Waits until a GET of `path` has this status, and returns its body. */
export function waitForProbe(broker: ClusterBroker, path: string, status = 200): Promise<string> {
  const get = async () => {
    const url = `http://${broker.settings.get('naru.http.listeners')}${path}`
    const response = await fetch(url).catch(() => undefined)
    const body = await response?.text()
    return response?.status === status ? body : undefined
  }
  return eventually(`broker ${broker.id} responds to ${path} with ${status}`, get, 120_000)
}
