import type { PartitionStorage } from '../../../src/api-types.ts'
import { Card } from '../../components/layout.tsx'
import { measureColumn } from '../../components/quantity.tsx'
import { Badge, Notice } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { formatBytes, formatDuration, formatName } from '../../lib/format.ts'

function isFailing({ state }: PartitionStorage): boolean {
  return state !== 'ok' && state !== 'paused'
}

const columns: Column<PartitionStorage>[] = [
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
          columns={columns}
          rows={partitions}
          rowKey={({ partition }) => partition}
        />
      </Card>
    </>
  )
}
