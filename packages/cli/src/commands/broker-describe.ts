import {
  addressText,
  type NamedPartition,
  partitionText,
  refusedBy,
  type TopicView,
} from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { type BrokerRow, brokerRows, brokerView } from '../cluster/broker-rows.ts'
import { type ConnectionOptions, withClient } from '../connection.ts'
import { type Format, parts, printRows, table, type View } from '../output/output.ts'
import { counted, styled } from '../output/style.ts'

interface Replica extends NamedPartition {
  readonly role: 'leader' | 'in-sync' | 'out-of-sync'
}

interface Described {
  readonly broker: BrokerRow
  readonly partitions: readonly Replica[]
}

const replicaView: View<Replica> = {
  kind: 'Replica',
  name: partitionText,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'role', type: 'string', value: ({ role }) => role },
  ],
}

export const view: View<Described> = {
  kind: 'BrokerDescription',
  name: ({ broker }) => brokerView.name(broker),
  parts: parts('partitions', replicaView, ({ partitions }) => partitions),
  fields: [
    ...brokerView.fields.map((field) => ({
      ...field,
      value: ({ broker }: Described) => field.value(broker),
    })),
  ],
}

export function run(id: number, options: ConnectionOptions): Promise<void> {
  const { format } = options
  return withClient(options, `describe broker ${id}`, async ({ admin }) => {
    const cluster = await admin.cluster.describe()
    const topics = await admin.listTopics()
    const rows = brokerRows(cluster, topics, await admin.cluster.unreachableBrokers(cluster))
    const broker = rows.find(({ nodeId }) => nodeId === id) ?? unknown(id, rows)
    const described = { broker, partitions: replicasOf(id, topics) }
    await printRows(view, [described], { format, text: () => textOf(described, format) })
  })
}

function unknown(id: number, rows: readonly BrokerRow[]): never {
  const hint = `Brokers are ${rows.map(({ nodeId }) => nodeId).join(', ')}`
  const told = { message: 'there is none', hint }
  throw refusedBy(kafkaErrors.BROKER_ID_NOT_REGISTERED, `describe broker ${id}`, told)
}

function replicasOf(id: number, topics: readonly TopicView[]): Replica[] {
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions
      .filter(({ replicas }) => replicas.includes(id))
      .map(({ partition, leader, isr }) => {
        const follower = isr.includes(id) ? 'in-sync' : 'out-of-sync'
        return { topic, partition, role: leader === id ? 'leader' : follower }
      }),
  )
}

function textOf({ broker, partitions }: Described, format: Format): string {
  const { nodeId, state, isController, rack } = broker
  const facts = [
    addressText(broker),
    state,
    ...(isController ? ['controller'] : []),
    ...(rack === null ? [] : [`rack ${rack}`]),
    `leads ${broker.leads} of ${counted(broker.replicas, 'partition')}`,
  ]
  const head = `${styled('bold', `broker ${nodeId}`)} · ${facts.join(' · ')}\n`
  if (partitions.length === 0) return head
  return `${head}\n${table(replicaView, partitions, format)}`
}
