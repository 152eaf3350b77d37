import { useEffect, useState } from 'preact/hooks'
import type { Group as GroupDetails } from '../../../src/api-types.ts'
import { Chart } from '../../components/chart.tsx'
import { FormButton } from '../../components/dialog.tsx'
import { Card, Page, Stats, Tabs } from '../../components/layout.tsx'
import { Loaded, Meter, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatCompact, formatCount } from '../../lib/format.ts'
import { mutate, useQuery } from '../../lib/query.ts'
import { protocolLabel } from './protocols.ts'
import { ResetOffsets } from './reset-offsets.tsx'

const maxPoints = 600
const maxChartedTopics = 6

export function Group({ name }: { name: string }) {
  const query = useQuery<GroupDetails>(path`/groups/${name}`, 1500)
  const remove = async () => {
    await mutate('DELETE', path`/groups/${name}`)
    location.hash = '#/groups'
  }
  const actions = query.data && (
    <>
      <FormButton
        button={{ label: 'Delete', variant: 'danger' }}
        title={`Delete ${name}`}
        submitLabel="Delete group"
        isDestructive
        onSubmit={remove}
      >
        <p>This deletes the committed offsets of the group, which must have no members.</p>
      </FormButton>
      <ResetOffsets group={query.data} />
    </>
  )
  return (
    <Page title={name} parent={['Consumer groups', '#/groups']} actions={actions}>
      <Loaded query={query}>
        {(group) => (
          <>
            <Stats
              items={{
                State: <State value={group.state} />,
                'Total lag': formatCount(group.lag),
                Members: formatCount(group.members.length),
                Protocol: protocolLabel(group.protocol),
                Coordinator: `Broker ${group.coordinator}`,
              }}
            />
            {group.topics.length > 0 && <LagChart group={group} />}
            <Tabs
              tabs={{ Offsets: <Offsets group={group} />, Members: <Members group={group} /> }}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function LagChart({ group }: { group: GroupDetails }) {
  const [points, setPoints] = useState<{ atMs: number; lags: Map<string, number> }[]>([])
  useEffect(() => {
    const lags = new Map<string, number>()
    for (const { topic, lag = 0 } of group.offsets) lags.set(topic, (lags.get(topic) ?? 0) + lag)
    setPoints((last) => [...last, { atMs: Date.now(), lags }].slice(-maxPoints))
  }, [group])
  const series = group.topics
    .slice(0, maxChartedTopics)
    .map((topic) => [topic, ({ lags }: (typeof points)[number]) => lags.get(topic)])
  return (
    <Card title="Lag by topic">
      <Chart
        label="Lag"
        points={points}
        format={formatCompact}
        series={Object.fromEntries(series)}
      />
    </Card>
  )
}

function Offsets({ group: { offsets, members } }: { group: GroupDetails }) {
  type Offset = GroupDetails['offsets'][number]
  const idOf = ({ topic, partition }: Offset) => `${topic}:${partition}`
  const owners = new Map(
    members.flatMap(({ clientId, assigned }) => assigned.map((id) => [id, clientId])),
  )
  const highestLag = offsets.reduce((most, { lag = 0 }) => Math.max(most, lag), 0)
  const columns: Column<Offset>[] = [
    { title: 'Topic', cell: ({ topic }) => <a href={path`#/topics/${topic}`}>{topic}</a> },
    { title: 'Partition', variant: 'number', cell: ({ partition }) => partition },
    { title: 'Consumer', cell: (row) => owners.get(idOf(row)) ?? '–' },
    {
      title: 'Committed offset',
      variant: 'number',
      cell: ({ committed }) => formatCount(committed),
    },
    { title: 'End offset', variant: 'number', cell: ({ end }) => formatCount(end) },
    {
      title: 'Lag',
      variant: 'number',
      sortBy: ({ lag = 0 }) => lag,
      cell: ({ lag }) => <Meter fraction={(lag ?? 0) / highestLag} label={formatCount(lag)} />,
    },
  ]
  return (
    <div class="card">
      <Table
        label="Offsets"
        columns={columns}
        rows={offsets}
        rowKey={idOf}
        empty="No committed offsets"
      />
    </div>
  )
}

const memberColumns: Column<GroupDetails['members'][number]>[] = [
  { title: 'Client', cell: ({ clientId }) => clientId },
  { title: 'Host', variant: 'mono', cell: ({ host }) => host.replace(/^\//, '') },
  { title: 'Member id', variant: 'mono wrap', cell: ({ memberId }) => memberId },
  { title: 'Partitions', variant: 'wrap', cell: ({ assigned }) => assigned.join(', ') || '–' },
]

function Members({ group }: { group: GroupDetails }) {
  return (
    <div class="card">
      <Table
        label="Members"
        columns={memberColumns}
        rows={group.members}
        rowKey={({ memberId }) => memberId}
        empty="No members"
      />
    </div>
  )
}
