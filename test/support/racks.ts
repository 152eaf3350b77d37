/** Clusters with one rack per broker and follower fetching enabled (KIP-392). */
import type { ClusterBroker } from './cluster-broker.ts'
import { createReplicated, waitForFullIsr } from './replicated-topic.ts'
import { prepareCluster } from './reported-cluster.ts'
import type { TestCluster } from './test-cluster.ts'

export const rackAware = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

export const rackOf = ({ id }: ClusterBroker) => `rack-${id}`

/** Starts three brokers and creates a single-partition topic replicated on all of them. */
export async function startRackAwareCluster(topic: string): Promise<TestCluster> {
  const cluster = await prepareCluster({ settings: { 'replica.selector.class': rackAware } })
  for (const broker of cluster.brokers) broker.settings.set('broker.rack', rackOf(broker))
  await cluster.startAll()
  await createReplicated(cluster, topic, 1)
  await waitForFullIsr(cluster, topic)
  return cluster
}
