import type { GroupPage, GroupSummary } from '../../../src/api-types.ts'
import { Code } from '../../components/code.tsx'
import { Search } from '../../components/controls.tsx'
import { Empty, Page } from '../../components/layout.tsx'
import { Badge, Loaded, Meter, State } from '../../components/status.tsx'
import { type Column, pageSize, Table, usePage } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatCount } from '../../lib/format.ts'
import { useQuery } from '../../lib/query.ts'
import { useParam } from '../../lib/router.ts'
import { protocolLabel } from './protocols.ts'

const noGroups = (
  <Empty icon="groups" title="No consumer groups yet">
    <p>A group appears when its first consumer joins:</p>
    <Code text="npx naru consume orders -g billing" />
  </Empty>
)

function columnsFor(groups: readonly GroupSummary[]): Column<GroupSummary>[] {
  const highestLag = Math.max(...groups.map(({ lag }) => lag))
  return [
    {
      title: 'Group',
      variant: 'wrap',
      cell: ({ groupId }) => <a href={path`#/groups/${groupId}`}>{groupId}</a>,
    },
    { title: 'State', cell: ({ state }) => <State value={state} /> },
    { title: 'Protocol', cell: ({ protocol }) => <Badge>{protocolLabel(protocol)}</Badge> },
    { title: 'Topics', variant: 'narrow', cell: ({ topics }) => topics.join(', ') || '–' },
    { title: 'Members', variant: 'number', cell: ({ members }) => formatCount(members) },
    {
      title: 'Lag',
      variant: 'number',
      cell: ({ lag, topics }) =>
        topics.length === 0 ? '–' : <Meter fraction={lag / highestLag} label={formatCount(lag)} />,
    },
  ]
}

export function Groups() {
  const filter = useParam('q')
  const query = useQuery<GroupPage>(
    path`/groups?filter=${filter}&offset=${(usePage() - 1) * pageSize}&limit=${pageSize}`,
  )
  return (
    <Page
      title="Consumer groups"
      description="Lag is the number of records that a group has yet to commit."
    >
      <div class="card">
        <header>
          <Search label="Filter groups" />
        </header>
        <Loaded query={query}>
          {({ groups, total }) => (
            <Table
              label="Groups"
              columns={columnsFor(groups)}
              rows={groups}
              total={total}
              rowKey={({ groupId }) => groupId}
              empty={filter === '' ? noGroups : 'No group matches the filter'}
            />
          )}
        </Loaded>
      </div>
    </Page>
  )
}
