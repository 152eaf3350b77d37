import type { BrokerView, ClusterView, TopicView } from '@naru/client'
import { hostKeyOf } from '@naru/model'

export interface BrokerRow extends BrokerView {
  /** A `demoted` broker runs, but its leaderships were moved away, as for a full disk. */
  readonly state: 'alive' | 'demoted' | 'fenced' | 'unreachable'
  readonly isController: boolean
  /** Number of partitions that the broker leads. */
  readonly leaders: number
  /** Number of hosted replicas; `inSync` counts those in the ISR. */
  readonly replicas: number
  readonly inSync: number
}

/** The shards of a host are adjacent. Hosts are in the order of their first brokers. */
export function brokerRows(
  { brokers, controller }: ClusterView,
  topics: readonly TopicView[],
  unreachable: readonly number[],
): BrokerRow[] {
  const partitions = topics.flatMap((topic) => topic.partitions)
  return [...Map.groupBy(brokers, hostKeyOf).values()].flat().map((broker) => {
    const { nodeId } = broker
    const hosted = partitions.filter(({ replicas }) => replicas.includes(nodeId))
    const fitness = broker.demotions === undefined ? 'alive' : 'demoted'
    const liveness = unreachable.includes(nodeId) ? 'unreachable' : fitness
    return {
      ...broker,
      state: broker.isFenced ? 'fenced' : liveness,
      isController: nodeId === controller,
      leaders: hosted.filter(({ leader }) => leader === nodeId).length,
      replicas: hosted.length,
      inSync: hosted.filter(({ isr }) => isr.includes(nodeId)).length,
    }
  })
}
