/** Adds moves between log directories (KIP-113) to a workload, and crashes during them. */
import type { SeededRandom } from '@naru/fakes'
import { directoryOf } from '@naru/metadata'
import { topicPartitionKey } from '@naru/model'
import { apis } from '@naru/protocol'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { ClientConnection } from '../replication/client-connection.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { randomPartition } from '../replication/replication-faults.ts'
import type { Workload } from '../replication/workload.ts'

const requestTimeoutMs = 2_000

export class MoveWorkload implements Workload {
  readonly #cluster: ReplicationCluster
  readonly #inner: Workload
  readonly #random: SeededRandom
  readonly #moveChance: number
  readonly #crashChance: number
  #isDone = false

  constructor(cluster: ReplicationCluster, inner: Workload) {
    this.#cluster = cluster
    this.#inner = inner
    this.#random = cluster.random.split()
    this.#moveChance = this.#random.pick([0.1, 0.3])
    this.#crashChance = this.#random.pick([0, 0.05, 0.2])
  }

  get isWarmingUp(): boolean {
    return this.#inner.isWarmingUp ?? false
  }

  step(): void {
    this.#inner.step()
    if (!this.#isDone && this.#random.chance(this.#moveChance)) this.#move()
  }

  finish(): void {
    this.#isDone = true
    this.#inner.finish()
  }

  close(): void {
    this.#inner.close()
  }

  /** Every move must end, and leave one log in the assigned directory. */
  *problems(): Generator<string> {
    yield* this.#inner.problems()
    const { committedMetadata, nodes } = this.#cluster
    for (const node of nodes) {
      const broker = this.#cluster.brokerOf(node.id)
      for (const { id, disk } of this.#cluster.disksOf(node)) {
        // A future log whose creation was interrupted has no segment, and no proof of its owner.
        const future = disk.paths().find((path) => /-future\/\d+\.log$/.test(path))
        if (future !== undefined) yield `broker ${node.id} has ${future}`
        for (const { name, partitions } of committedMetadata.image.topics.values()) {
          for (const state of partitions.filter(({ replicas }) => replicas.includes(node.id))) {
            const logName = topicPartitionKey(name, state.partition)
            const hasLog = broker?.logDirectories.get(id)?.logs.has(logName) === true
            if (hasLog !== (directoryOf(state, node.id) === id))
              yield `${logName} is in the wrong directory of broker ${node.id}`
          }
        }
      }
    }
  }

  check(topicId: string, partition: number): void {
    this.#inner.check(topicId, partition)
  }

  /** The target may be the current directory, which cancels a move. */
  #move(): void {
    const cluster = this.#cluster
    const random = this.#random
    const state = randomPartition(cluster, random)
    const topic = cluster.committedMetadata.image.topicsById.get(state?.topicId ?? '')
    if (state === undefined || topic === undefined) return
    const nodeId = random.chance(0.4) ? state.leader : random.pick(state.replicas)
    const node = cluster.nodes.find(({ id }) => id === nodeId)
    if (node?.incarnation === undefined) return
    const { path } = random.pick(cluster.disksOf(node))
    const dirs = [{ path, topics: [{ name: topic.name, partitions: [state.partition] }] }]
    const connection = new ClientConnection(cluster, node)
    connection.send(apis.alterReplicaLogDirs, { dirs }, requestTimeoutMs, () => {
      connection.close()
      if (random.chance(this.#crashChance)) this.#crashSoon(node)
    })
  }

  /** Counts disk operations rather than time, so that every step of a move is equally likely. */
  #crashSoon(node: ClusterNode): void {
    const cluster = this.#cluster
    const isPowerLost = cluster.dataOptions.losesData && this.#random.chance(0.5)
    let remaining = this.#random.below(150)
    const onOperation = () => {
      if (remaining-- !== 0) return
      cluster.clock.setTimer(0, () => {
        if (!this.#isDone) cluster.kill(node, { isPowerLost })
      })
    }
    for (const { disk } of cluster.disksOf(node)) disk.onOperation = onOperation
  }
}
