/** Three brokers in separate racks with follower fetching (KIP-392), each advertising a proxy. */
import { TcpProxy } from '@naru/fakes'
import { afterAll, beforeAll, onTestFailed } from 'vitest'
import type { ClusterBroker } from './cluster-broker.ts'
import { rackAware, rackOf } from './racks.ts'
import { createReplicated, waitForFullIsr } from './replicated-topic.ts'
import { TestCluster } from './test-cluster.ts'

/** The tests of a file share the cluster. */
export function useProxiedRacks() {
  const resources = new AsyncDisposableStack()
  const proxies = new Map<ClusterBroker, TcpProxy>()
  let cluster: TestCluster

  beforeAll(async () => {
    const settings = { 'replica.selector.class': rackAware }
    cluster = resources.use(await TestCluster.prepare({ settings }))
    for (const broker of cluster.brokers) {
      const proxy = await TcpProxy.start({ host: '127.0.0.1', port: broker.kafkaPort })
      proxies.set(broker, resources.use(proxy))
      broker.settings.set('broker.rack', rackOf(broker))
      broker.settings.set('advertised.listeners', `PLAINTEXT://127.0.0.1:${proxy.port}`)
    }
  })
  afterAll(() => resources.disposeAsync())

  return {
    proxyOf: (broker: ClusterBroker) => proxies.get(broker) as TcpProxy,
    /** Starts the brokers that are down, and creates a single-partition topic on all three. */
    async clusterWith(topic: string): Promise<TestCluster> {
      onTestFailed(() => console.error(cluster.report))
      await cluster.startAll()
      await createReplicated(cluster, topic, 1)
      await waitForFullIsr(cluster, topic)
      return cluster
    },
  }
}
