/** A test cluster whose brokers serve `/metrics`. */
import type { ClusterBroker } from './cluster-broker.ts'
import { reservePorts } from './reserved-ports.ts'
import { type ClusterOptions, TestCluster } from './test-cluster.ts'

export async function startScrapedCluster(
  options: ClusterOptions & { readonly hasGrpc?: boolean } = {},
): Promise<TestCluster> {
  await using resources = new AsyncDisposableStack()
  const cluster = resources.use(await TestCluster.prepare(options))
  for (const { settings } of cluster.brokers)
    settings.set('naru.http.listeners', `127.0.0.1:${await reservePorts(1)}`)
  if (options.hasGrpc) await cluster.enableGrpc()
  await cluster.startAll()
  resources.move()
  return cluster
}

export function httpAddress({ settings }: ClusterBroker): string {
  return settings.get('naru.http.listeners') as string
}

export async function scrape(broker: ClusterBroker): Promise<string> {
  return (await fetch(`http://${httpAddress(broker)}/metrics`)).text()
}

/** The values, on all active brokers, of the series whose line starts with `prefix`. */
export async function valuesOf(cluster: TestCluster, prefix: string): Promise<number[]> {
  const lines = (await Promise.all(cluster.active.map(scrape))).join('').split('\n')
  return lines
    .filter((line) => line.startsWith(prefix))
    .map((line) => Number(line.split(' ').at(-1)))
}
