import { useContext } from 'preact/hooks'
import type { Reassignment } from '../../../src/api-types.ts'
import { Code } from '../../components/code.tsx'
import { ConfigTable } from '../../components/config-table.tsx'
import { Card, Empty, Page, Stats } from '../../components/layout.tsx'
import { Loaded, Meter, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { ClusterContext } from '../../lib/contexts.ts'
import { formatBytes, formatCount, plural } from '../../lib/format.ts'
import { useQuery } from '../../lib/query.ts'
import { BrokerTable } from './broker-table.tsx'

function Progress({ moves }: { moves: readonly Reassignment[] }) {
  const copied = moves.reduce((sum, { copiedBytes }) => sum + copiedBytes, 0)
  const total = moves.reduce((sum, { totalBytes }) => sum + totalBytes, 0)
  return (
    <Meter fraction={copied / total} label={`${formatBytes(copied)} of ${formatBytes(total)}`} />
  )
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
  { title: 'Copied', variant: 'number', cell: (move) => <Progress moves={[move]} /> },
]

export function Brokers() {
  const query = useQuery<Reassignment[]>('/reassignments', 2000)
  const moving = query.data?.length ? query.data : undefined
  return (
    <Page title="Brokers" description="Leadership, replication and partition reassignments.">
      <div class="card">
        <Loaded query={useContext(ClusterContext)}>
          {({ brokers }) => <BrokerTable brokers={brokers} />}
        </Loaded>
      </div>
      <Card
        title={moving ? `Rebalancing ${plural(moving.length, 'partition')}` : 'Rebalancing'}
        actions={moving && <Progress moves={moving} />}
      >
        <Loaded query={query}>
          {(moves) => (
            <Table
              label="Reassignments"
              prefix="move-"
              columns={moveColumns}
              rows={moves}
              rowKey={({ topic, partition }) => `${topic}:${partition}`}
              empty={
                <Empty icon="mirrors" title="No replicas are moving">
                  <p>After adding a broker, spread the partitions over it:</p>
                  <Code text="npx naru cluster rebalance" />
                </Empty>
              }
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}

export function Broker({ name }: { name: string }) {
  const broker = useContext(ClusterContext).data?.brokers.find(
    ({ nodeId }) => String(nodeId) === name,
  )
  return (
    <Page title={`Broker ${name}`} parent={['Brokers', '#/brokers']} description={broker?.address}>
      {broker && (
        <Stats
          items={{
            State: <State value={broker.state} />,
            Leaders: formatCount(broker.leaders),
            'Replicas in sync': `${formatCount(broker.inSync)} of ${formatCount(broker.replicas)}`,
            'Records in': `${formatCount(broker.rate.records)}/s`,
            'Bytes in': `${formatBytes(broker.rate.bytes)}/s`,
          }}
        />
      )}
      <ConfigTable url={path`/brokers/${name}/configs`} />
    </Page>
  )
}
