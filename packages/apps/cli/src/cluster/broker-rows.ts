import { type BrokerView, type ClusterView, formatAddress, type TopicView } from '@naru/client'
import type { View } from '../output/output.ts'

export interface BrokerRow extends BrokerView {
  readonly state: 'alive' | 'fenced' | 'unreachable'
  readonly isController: boolean
  /** Number of partitions that the broker leads. */
  readonly leaders: number
  /** Number of hosted replicas; `inSync` counts those in the ISR. */
  readonly replicas: number
  readonly inSync: number
}

export const brokerView: View<BrokerRow> = {
  kind: 'BrokerList',
  name: ({ nodeId }) => String(nodeId),
  fields: [
    { name: 'id', type: 'int32', value: ({ nodeId }) => nodeId },
    { name: 'address', type: 'string', value: formatAddress },
    { name: 'state', type: 'string', value: ({ state }) => state },
    {
      name: 'controller',
      type: 'string',
      value: ({ isController }) => (isController ? 'yes' : 'no'),
    },
    { name: 'leaders', type: 'int32', value: ({ leaders }) => leaders },
    { name: 'replicas', type: 'int32', value: ({ replicas }) => replicas },
    { name: 'inSync', type: 'int32', value: ({ inSync }) => inSync },
    { name: 'rack', type: 'string', in: 'wide', value: ({ rack }) => rack },
  ],
}

export function brokerRows(
  { brokers, controller }: ClusterView,
  topics: readonly TopicView[],
  unreachable: readonly number[],
): BrokerRow[] {
  const partitions = topics.flatMap((topic) => topic.partitions)
  return brokers.map((broker) => {
    const { nodeId } = broker
    const hosted = partitions.filter(({ replicas }) => replicas.includes(nodeId))
    const liveness = unreachable.includes(nodeId) ? 'unreachable' : 'alive'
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
