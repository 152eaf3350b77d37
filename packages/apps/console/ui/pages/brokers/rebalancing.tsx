import type { Reassignment, Reassignments } from '../../../src/api-types.ts'
import { Code } from '../../components/code.tsx'
import { Card, Empty } from '../../components/layout.tsx'
import { Quantity } from '../../components/quantity.tsx'
import { Loaded, Meter } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatBytes, formatMeasure, plural } from '../../lib/format.ts'
import { useQuery } from '../../lib/query.ts'

function Progress({ of: { copiedBytes, totalBytes } }: { of: Omit<Reassignments, 'moves'> }) {
  if (copiedBytes === null || totalBytes === null) return <Quantity of={null} />
  const label = [copiedBytes, totalBytes].map((bytes) => formatMeasure(bytes, formatBytes))
  return <Meter fraction={copiedBytes.value / totalBytes.value} label={label.join(' of ')} />
}

const moveColumns: Column<Reassignment>[] = [
  {
    title: 'Partition',
    cell: ({ topic, partition }) => (
      <a href={path`#/topics/${topic}?tab=partitions`}>{`${topic}:${partition}`}</a>
    ),
  },
  { title: 'From brokers', cell: ({ replicas }) => replicas.join(', ') },
  { title: 'To brokers', cell: ({ target }) => target.join(', ') },
  { title: 'Copied', variant: 'number', cell: (move) => <Progress of={move} /> },
]

export function Rebalancing() {
  const query = useQuery<Reassignments>('/reassignments', 2000)
  const moving = query.data?.moves.length ? query.data : undefined
  return (
    <Card
      title={moving ? `Rebalancing ${plural(moving.moves.length, 'partition')}` : 'Rebalancing'}
      actions={moving && <Progress of={moving} />}
    >
      <Loaded query={query}>
        {({ moves }) => (
          <Table
            label="Reassignments"
            prefix="move-"
            columns={moveColumns}
            rows={moves}
            rowKey={({ topic, partition }) => `${topic}:${partition}`}
            empty={
              <Empty icon="mirrors" title="No replicas are moving">
                <p>After adding a broker, spread the partitions over it:</p>
                <Code text="npx --no-install naru cluster rebalance" />
              </Empty>
            }
          />
        )}
      </Loaded>
    </Card>
  )
}
