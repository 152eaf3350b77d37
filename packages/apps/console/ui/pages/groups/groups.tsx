import type {
  TopicConsumers as Consumers,
  GroupPage,
  GroupSummary,
} from '../../../src/api-types.ts'
import { Code } from '../../components/code.tsx'
import { InternalToggle, Search } from '../../components/controls.tsx'
import { Empty, Page } from '../../components/layout.tsx'
import { Quantity, Share } from '../../components/quantity.tsx'
import { Badge, Loaded, Notice, State } from '../../components/status.tsx'
import { type Column, pageSize, Table, usePage } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatAge, plural } from '../../lib/format.ts'
import { useQuery } from '../../lib/query.ts'
import { useParam } from '../../lib/router.ts'
import { protocolLabel } from './protocols.ts'

const noGroups = (
  <Empty icon="groups" title="No consumer groups yet">
    <p>A group appears when its first consumer joins:</p>
    <Code text="npx --no-install naru consume orders -g billing" />
  </Empty>
)

export function GroupState({
  state,
  delivery,
  hasGap,
}: Pick<GroupSummary, 'state' | 'delivery' | 'hasGap'>) {
  return (
    <>
      <State value={delivery?.isPaused ? 'Paused' : state} />{' '}
      {delivery?.rateLimit && <Badge tone="info">Limit {delivery.rateLimit}</Badge>}
      {hasGap && <Badge tone="warn">Behind log start</Badge>}
    </>
  )
}

export function columnsFor(groups: readonly GroupSummary[]): Column<GroupSummary>[] {
  const lags = groups.map(({ lag }) => lag)
  return [
    {
      title: 'Group',
      variant: 'wrap',
      cell: ({ groupId, protocol }) => (
        <a href={path`#/${protocol === 'share' ? 'queues' : 'groups'}/${groupId}`}>{groupId}</a>
      ),
    },
    { title: 'State', cell: (group) => <GroupState {...group} /> },
    { title: 'Protocol', cell: ({ protocol }) => <Badge>{protocolLabel(protocol)}</Badge> },
    { title: 'Topics', variant: 'narrow', cell: ({ topics }) => topics.join(', ') || '–' },
    { title: 'Members', variant: 'number', cell: ({ members }) => <Quantity of={members} /> },
    {
      title: 'Time lag',
      variant: 'number',
      cell: ({ lagMs }) => <Quantity of={lagMs} format={formatAge} />,
    },
    { title: 'Lag', variant: 'number', cell: ({ lag }) => <Share of={lag} among={lags} /> },
  ]
}

export function Groups() {
  const filter = useParam('q')
  const internal = String(useParam('internal') !== '')
  const query = useQuery<GroupPage>(
    path`/groups?filter=${filter}&internal=${internal}&offset=${(usePage() - 1) * pageSize}&limit=${pageSize}`,
  )
  return (
    <Page
      title="Consumer groups"
      description="Lag is the number of records that a group has yet to commit, and time lag the age of the oldest."
    >
      <div class="card">
        <header>
          <Search label="Filter groups" />
          <InternalToggle />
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

export function TopicConsumers({ topic }: { topic: string }) {
  return (
    <Loaded query={useQuery<Consumers>(path`/topics/${topic}/consumers`, 5000)}>
      {({ groups, unexamined }) => (
        <>
          {unexamined > 0 && (
            <Notice tone="warn">
              The list may be incomplete: {plural(unexamined, 'group')} could not be examined.
            </Notice>
          )}
          <div class="card">
            <Table
              label="Consumers"
              columns={columnsFor(groups).filter(({ title }) => title !== 'Topics')}
              rows={groups}
              rowKey={({ groupId }) => groupId}
              empty="No group that you may describe consumes this topic"
            />
          </div>
        </>
      )}
    </Loaded>
  )
}
