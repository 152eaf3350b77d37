import type { Partition, PartitionStorage } from '../../../src/api-types.ts'
import { Card } from '../../components/layout.tsx'
import { measureColumn } from '../../components/quantity.tsx'
import { Badge, Notice, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { formatBytes, formatCount, formatDuration, formatName } from '../../lib/format.ts'
import { AddPartitions } from './add-partitions.tsx'
import { DeleteRecords } from './delete-records.tsx'

function Replicas({ partition: { replicas, leader, isr } }: { partition: Partition }) {
  return replicas.map((nodeId) => {
    const role = nodeId === leader ? 'leader' : isr.includes(nodeId) ? 'in-sync' : 'out-of-sync'
    return (
      <span
        key={nodeId}
        class={`replica ${role}`}
        role="img"
        title={role}
        aria-label={`Broker ${nodeId}, ${role}`}
      >
        {nodeId}
      </span>
    )
  })
}

function stateOf({ leader, isr, replicas, adding }: Partition): string {
  if (leader < 0) return 'offline'
  if (isr.length < replicas.length - (adding?.length ?? 0)) return 'under-replicated'
  return adding === undefined ? 'healthy' : 'moving'
}

const columns: Column<Partition>[] = [
  { title: 'Partition', sortBy: ({ partition }) => partition, cell: ({ partition }) => partition },
  { title: 'State', sortBy: stateOf, cell: (row) => <State value={stateOf(row)} /> },
  {
    title: 'Leader',
    cell: ({ leader }) => (leader < 0 ? '–' : <a href={`#/brokers/${leader}`}>Broker {leader}</a>),
  },
  { title: 'Replicas', cell: (row) => <Replicas partition={row} /> },
  { title: 'Start offset', variant: 'number', cell: ({ start }) => formatCount(start) },
  { title: 'End offset', variant: 'number', cell: ({ end }) => formatCount(end) },
  measureColumn('Records', ({ records }) => records),
  measureColumn('Size', ({ sizeBytes }) => sizeBytes, formatBytes),
  measureColumn('On disk', ({ diskBytes }) => diskBytes, formatBytes),
]

export function Partitions({
  topic,
  partitions,
}: {
  topic: string
  partitions: readonly Partition[]
}) {
  const actions = (
    <>
      <DeleteRecords topic={topic} count={partitions.length} />
      <AddPartitions topic={topic} count={partitions.length} />
    </>
  )
  return (
    <Card title="Partitions" actions={actions}>
      <Table
        label="Partitions"
        columns={columns}
        rows={partitions}
        rowKey={({ partition }) => partition}
      />
      <ul class="legend">
        {['leader', 'in-sync', 'out-of-sync'].map((role) => (
          <li key={role}>
            <i class={`replica ${role}`} /> {formatName(role.replaceAll('-', ' '))}
          </li>
        ))}
      </ul>
    </Card>
  )
}

function isFailing({ state }: PartitionStorage): boolean {
  return state !== 'ok' && state !== 'paused'
}

const storageColumns: Column<PartitionStorage>[] = [
  { title: 'Partition', sortBy: ({ partition }) => partition, cell: ({ partition }) => partition },
  {
    title: 'State',
    sortBy: ({ state }) => state,
    cell: (row) => (
      <Badge tone={isFailing(row) ? 'bad' : 'good'}>
        {row.state === 'ok' ? 'Healthy' : formatName(row.state)}
      </Badge>
    ),
  },
  measureColumn('Local', ({ localBytes }) => localBytes, formatBytes),
  measureColumn('Remote', ({ remoteBytes }) => remoteBytes, formatBytes),
  measureColumn('Not uploaded', ({ lagBytes }) => lagBytes, formatBytes),
  measureColumn('Upload lag', ({ lagMs }) => lagMs, formatDuration),
]

export function TopicStorage({ partitions }: { partitions: readonly PartitionStorage[] }) {
  const failing = partitions.find(isFailing)
  return (
    <>
      {failing && (
        <Notice>
          Partition {failing.partition}: {failing.reason}
        </Notice>
      )}
      <Card title="Tiered storage">
        <Table
          label="Tiered storage"
          columns={storageColumns}
          rows={partitions}
          rowKey={({ partition }) => partition}
        />
      </Card>
    </>
  )
}
