import type { Group as GroupDetails } from '../../../src/api-types.ts'
import { FormButton } from '../../components/dialog.tsx'
import { Page, Stats, Tabs } from '../../components/layout.tsx'
import { measureColumn, Quantity, Share } from '../../components/quantity.tsx'
import { Loaded, Notice, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatAge, formatCount } from '../../lib/format.ts'
import { mutate, useQuery } from '../../lib/query.ts'
import { FlowLink } from '../flow/flow-link.tsx'
import { LagChart } from './lag-chart.tsx'
import { protocolLabel } from './protocols.ts'
import { ResetOffsets } from './reset-offsets.tsx'

export function Group({ name }: { name: string }) {
  const query = useQuery<GroupDetails>(path`/groups/${name}`, 1500)
  const remove = async () => {
    await mutate('DELETE', path`/groups/${name}`)
    location.hash = '#/groups'
  }
  const actions = query.data && (
    <>
      <FlowLink kind="group" name={name} />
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
            {group.hasGap && (
              <Notice tone="warn">
                Offsets were deleted before this group committed them, so it may have missed
                records.
              </Notice>
            )}
            <Stats
              items={{
                State: <State value={group.state} />,
                'Total lag': <Quantity of={group.lag} />,
                'Time lag': <Quantity of={group.lagMs} format={formatAge} />,
                Members: formatCount(group.members.length),
                Protocol: protocolLabel(group.protocol),
                Coordinator: `Broker ${group.coordinator}`,
              }}
            />
            {group.topics.length > 0 && <LagChart groupId={name} />}
            <Tabs
              tabs={{ Offsets: <Offsets group={group} />, Members: <Members group={group} /> }}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}

type Offset = GroupDetails['offsets'][number]

const deletedColumn: Column<Offset> = {
  title: 'Deleted offsets',
  variant: 'number',
  cell: ({ committed, deleted }) => {
    if (committed === undefined || deleted === undefined) return '–'
    const last = BigInt(committed) + BigInt(deleted) - 1n
    return `${formatCount(deleted)} (${formatCount(committed)} to ${formatCount(last)})`
  },
}

function Offsets({ group: { offsets, members, hasGap } }: { group: GroupDetails }) {
  const idOf = ({ topic, partition }: Offset) => `${topic}:${partition}`
  const owners = new Map(
    members.flatMap(({ clientId, assigned }) => assigned.map((id) => [id, clientId])),
  )
  const lags = offsets.map(({ lag }) => lag)
  const columns: Column<Offset>[] = [
    { title: 'Topic', cell: ({ topic }) => <a href={path`#/topics/${topic}`}>{topic}</a> },
    { title: 'Partition', variant: 'number', cell: ({ partition }) => partition },
    { title: 'Consumer', cell: (row) => owners.get(idOf(row)) ?? '–' },
    {
      title: 'Committed offset',
      variant: 'number',
      cell: ({ committed }) => formatCount(committed),
    },
    ...(hasGap ? [deletedColumn] : []),
    { title: 'End offset', variant: 'number', cell: ({ end }) => formatCount(end) },
    measureColumn('Time lag', ({ lagMs }) => lagMs, formatAge),
    {
      ...measureColumn('Lag', ({ lag }: Offset) => lag),
      cell: ({ lag }) => <Share of={lag} among={lags} />,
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

export function Members({ group }: { group: GroupDetails }) {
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
