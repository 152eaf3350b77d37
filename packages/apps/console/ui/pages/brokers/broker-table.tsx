import type { Broker } from '../../../src/api-types.ts'
import { Badge, Meter, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { formatCount } from '../../lib/format.ts'

export function BrokerTable({ brokers }: { brokers: readonly Broker[] }) {
  const leaders = brokers.reduce((total, broker) => total + broker.leaders, 0)
  const columns: Column<Broker>[] = [
    {
      title: 'Broker',
      sortBy: ({ nodeId }) => nodeId,
      cell: ({ nodeId }) => <a href={`#/brokers/${nodeId}`}>Broker {nodeId}</a>,
    },
    { title: 'State', cell: ({ state }) => <State value={state} /> },
    {
      title: 'Quorum',
      cell: ({ quorum }) =>
        quorum === 'leader' ? (
          <Badge tone="info">Controller</Badge>
        ) : quorum ? (
          <Badge>{quorum}</Badge>
        ) : (
          '–'
        ),
    },
    {
      title: 'Address',
      variant: 'mono',
      cell: ({ address, rack }) => (rack ? `${address} (${rack})` : address),
    },
    {
      title: 'Leaders',
      variant: 'number',
      sortBy: (row) => row.leaders,
      cell: (row) => <Meter fraction={row.leaders / leaders} label={formatCount(row.leaders)} />,
    },
    {
      title: 'Replicas in sync',
      variant: 'number',
      cell: ({ inSync, replicas }) => `${formatCount(inSync)} of ${formatCount(replicas)}`,
    },
    {
      title: 'Replica lag',
      variant: 'number',
      sortBy: ({ lag }) => lag,
      cell: ({ lag }) => formatCount(lag),
    },
    {
      title: 'Records/s',
      variant: 'number',
      sortBy: ({ rate }) => rate.records,
      cell: ({ rate }) => formatCount(rate.records),
    },
  ]
  return <Table label="Brokers" columns={columns} rows={brokers} rowKey={({ nodeId }) => nodeId} />
}
