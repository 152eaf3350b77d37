import { addressText, type BrokerView, type ClusterView, type TopicView } from '@naru/client'
import type { View } from '../output/output.ts'

export interface BrokerRow extends BrokerView {
  readonly state: 'alive' | 'fenced' | 'unreachable'
  readonly isController: boolean
  /** Partitions of which it is the leader. */
  readonly leads: number
  /** Partitions of which it has a replica, and of which it is in sync. */
  readonly replicas: number
  readonly inSync: number
}

export const brokerView: View<BrokerRow> = {
  kind: 'BrokerList',
  name: ({ nodeId }) => String(nodeId),
  fields: [
    { name: 'id', type: 'int32', value: ({ nodeId }) => nodeId },
    { name: 'address', type: 'string', value: addressText },
    { name: 'state', type: 'string', value: ({ state }) => state },
    {
      name: 'controller',
      type: 'string',
      value: ({ isController }) => (isController ? 'yes' : 'no'),
    },
    { name: 'leads', type: 'int32', value: ({ leads }) => leads },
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
    const held = partitions.filter(({ replicas }) => replicas.includes(nodeId))
    const liveness = unreachable.includes(nodeId) ? 'unreachable' : 'alive'
    return {
      ...broker,
      state: broker.isFenced ? 'fenced' : liveness,
      isController: nodeId === controller,
      leads: held.filter(({ leader }) => leader === nodeId).length,
      replicas: held.length,
      inSync: held.filter(({ isr }) => isr.includes(nodeId)).length,
    }
  })
}
