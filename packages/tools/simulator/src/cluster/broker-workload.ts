/**
 * Generates broker-to-controller commands from each broker's possibly stale metadata image: ISR
 * changes, elections, reassignments and deletion confirmations. Responses are ignored; only the
 * committed records are checked.
 */

import type { SeededRandom } from '@naru/fakes'
import {
  type Command,
  type DeletedTopic,
  type PartitionImage,
  uncleanElectionKey,
} from '@naru/metadata'
import type { Incarnation } from './cluster-node.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'

export class BrokerWorkload {
  readonly #cluster: SimulatedCluster
  readonly #random: SeededRandom

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
  }

  /** Submits one random command from a random broker. */
  step(): void {
    const { ready } = this.#cluster
    if (ready.length === 0) return
    const incarnation = this.#random.pick(ready)
    const command = this.#randomCommand(incarnation)
    if (command === undefined) return
    incarnation.runtime?.submit(command).catch((error: unknown) => {
      incarnation.unexpectedError ??= error
    })
  }

  #randomCommand(incarnation: Incarnation): Command | undefined {
    const random = this.#random
    const { runtime, node } = incarnation
    if (runtime === undefined) return undefined
    const { image } = runtime
    const partitions = [...image.topics.values()].flatMap((topic) => topic.partitions)
    const partition = partitions[random.below(Math.max(1, partitions.length))]
    const ledPartitions = partitions.filter(({ leader }) => leader === node.id)
    if (random.chance(0.6))
      return this.#proposeIsr(
        incarnation,
        ledPartitions[random.below(Math.max(1, ledPartitions.length))],
      )
    if (random.chance(0.3)) return this.#confirmDeletions(incarnation)
    if (partition === undefined) return undefined
    const topicPartition = { topicId: partition.topicId, partition: partition.partition }
    switch (random.below(5)) {
      case 0:
        return {
          type: 'reassignPartitions',
          allowReplicationFactorChange: true,
          partitions: [{ ...topicPartition, replicas: this.#randomReplicas(incarnation) }],
        }
      case 1:
        return {
          type: 'electLeaders',
          kind: 'unclean',
          isManual: random.chance(0.5),
          partitions: [{ ...topicPartition, candidates: this.#candidates(incarnation, partition) }],
        }
      case 2:
        return this.#alterConfig(incarnation, partition)
      default:
        return {
          type: 'electLeaders',
          kind: 'preferred',
          isManual: true,
          partitions: [{ ...topicPartition, candidates: [] }],
        }
    }
  }

  /** Builds an AlterPartition command with a random ISR that includes the leader. */
  #proposeIsr({ runtime, node }: Incarnation, partition: PartitionImage | undefined) {
    const brokerEpoch = runtime?.membership.brokerEpoch
    if (partition === undefined || brokerEpoch === undefined) return undefined
    const { topicId, leaderEpoch, partitionEpoch, isr, replicas } = partition
    const members = replicas.filter(
      (id) => id === node.id || this.#random.chance(isr.includes(id) ? 0.9 : 0.8),
    )
    const proposed = members.map((nodeId) => {
      const epoch = runtime?.image.brokers.get(nodeId)?.brokerEpoch ?? -1n
      return { nodeId, brokerEpoch: isr.includes(nodeId) && this.#random.chance(0.5) ? -1n : epoch }
    })
    const flags = {
      isRecovering: false,
      hasFlushed: this.#random.chance(0.3),
      bump: this.#random.chance(0.1),
    }
    const state = { leaderEpoch, partitionEpoch, isr: proposed }
    const change = { topicId, partition: partition.partition, ...state, ...flags }
    return { type: 'alterPartition', nodeId: node.id, brokerEpoch, partitions: [change] } as const
  }

  #candidates({ runtime }: Incarnation, { replicas }: PartitionImage) {
    return replicas.map((nodeId) => ({
      nodeId,
      brokerEpoch: runtime?.image.brokers.get(nodeId)?.brokerEpoch ?? -1n,
      lastEpoch: this.#random.below(3),
      logEndOffset: BigInt(this.#random.below(10)),
    }))
  }

  #randomReplicas({ runtime }: Incarnation): number[] | null {
    if (this.#random.chance(0.3)) return null
    const brokers = [...(runtime?.image.brokers.keys() ?? [])]
    const chosen = brokers.filter(() => this.#random.chance(0.5))
    return this.#random.chance(0.5) ? chosen : chosen.reverse()
  }

  #alterConfig(incarnation: Incarnation, partition: PartitionImage): Command | undefined {
    if (this.#random.chance(0.7)) return this.#alterTopicConfig(incarnation, partition)
    const value = this.#random.pick(['true', 'false', null])
    const operation = value === null ? 'delete' : 'set'
    const change = { name: uncleanElectionKey, operation, value } as const
    return { type: 'alterBrokerConfig', broker: '', changes: [change], validateOnly: false }
  }

  #alterTopicConfig({ runtime }: Incarnation, { topicId }: PartitionImage): Command | undefined {
    const name = runtime?.image.topicsById.get(topicId)?.name
    if (name === undefined) return undefined
    const [configName, value] = this.#random.pick([
      ['min.insync.replicas', '1'],
      ['min.insync.replicas', '2'],
      [uncleanElectionKey, 'true'],
      [uncleanElectionKey, 'false'],
    ] as const)
    const change = { name: configName, operation: 'set', value } as const
    return { type: 'alterTopicConfig', topic: name, changes: [change], validateOnly: false }
  }

  #confirmDeletions({ runtime, node }: Incarnation): Command | undefined {
    const { deletedTopics = new Map<string, DeletedTopic>(), topics = new Map() } =
      runtime?.image ?? {}
    const deletions = [...deletedTopics.keys()].map((topicId) => ({ topicId, partition: -1 }))
    for (const topic of topics.values()) {
      for (const { topicId, partition, removedReplicas } of topic.partitions) {
        if (removedReplicas.includes(node.id)) deletions.push({ topicId, partition })
      }
    }
    if (deletions.length === 0) return undefined
    return { type: 'confirmDeletion', nodeId: node.id, deletions }
  }
}
