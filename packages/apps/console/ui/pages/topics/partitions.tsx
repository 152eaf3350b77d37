import type { Partition } from '../../../src/api-types.ts'
import { State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { formatBytes, formatCount, formatName } from '../../lib/format.ts'

/** An upper bound: compaction and transaction markers leave offsets without records. */
export function recordsIn({ start, end }: Partition): bigint | undefined {
  return start === undefined || end === undefined ? undefined : BigInt(end) - BigInt(start)
}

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
  {
    title: 'Records',
    variant: 'number',
    sortBy: (row) => Number(recordsIn(row) ?? 0),
    cell: (row) => formatCount(recordsIn(row)),
  },
  {
    title: 'Size',
    variant: 'number',
    sortBy: ({ sizeBytes = 0 }) => sizeBytes,
    cell: ({ sizeBytes }) => formatBytes(sizeBytes),
  },
]

export function Partitions({ partitions }: { partitions: readonly Partition[] }) {
  return (
    <div class="card">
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
    </div>
  )
}
