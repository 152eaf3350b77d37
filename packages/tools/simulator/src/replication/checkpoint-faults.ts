/** Faults of the stores that hold the checkpoints of coordinators. */
import type { SeededRandom } from '@naru/fakes'
import { isInternalTopic } from '@naru/model'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import type { ReplicationCluster } from './replication-cluster.ts'
import type { ReplicationFault } from './replication-faults.ts'

function failStore(cluster: ReplicationCluster, random: SeededRandom): void {
  const store = cluster.checkpointsOf(randomVictim(cluster, random))
  store.failChance = random.pick([0.1, 1])
  cluster.clock.setTimer(random.pick([50, 400, 1_500]), () => {
    store.failChance = 0
  })
}

function clearStore(cluster: ReplicationCluster, random: SeededRandom): void {
  cluster.checkpointsOf(randomVictim(cluster, random)).clear()
}

function corruptStore(cluster: ReplicationCluster, random: SeededRandom): void {
  cluster.checkpointsOf(randomVictim(cluster, random)).corrupt()
}

/** Restarts a broker with older checkpoints, which compaction may have passed. */
function revertStore(cluster: ReplicationCluster, random: SeededRandom): void {
  const node = randomVictim(cluster, random)
  const restore = cluster.checkpointsOf(node).backUp()
  cluster.clock.setTimer(random.pick([500, 1_500, 2_500]), () => {
    if (cluster.isHealed) return
    cluster.kill(node, { isPowerLost: false })
    restore()
    cluster.start(node)
  })
}

/** Usually a coordinator. */
function randomVictim(cluster: ReplicationCluster, random: SeededRandom): ClusterNode {
  const { brokerNodes, committedMetadata } = cluster
  const states = [...committedMetadata.image.topics.values()].flatMap(({ name, partitions }) =>
    isInternalTopic(name) ? partitions : [],
  )
  const leaders = brokerNodes.filter(({ id }) => states.some(({ leader }) => leader === id))
  return random.pick(leaders.length > 0 && random.chance(0.7) ? leaders : brokerNodes)
}

export const checkpointFaults: readonly ReplicationFault[] = [
  failStore,
  clearStore,
  corruptStore,
  revertStore,
]
