import type { GroupPage } from '../../../src/api-types.ts'
import { Code } from '../../components/code.tsx'
import { Search } from '../../components/controls.tsx'
import { Empty, Page } from '../../components/layout.tsx'
import { Loaded } from '../../components/status.tsx'
import { pageSize, Table, usePage } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { useQuery } from '../../lib/query.ts'
import { useParam } from '../../lib/router.ts'
import { columnsFor } from '../groups/groups.tsx'

const noQueues = (
  <Empty icon="queues" title="No queues yet">
    <p>A queue appears when its first worker joins, or when you set its start:</p>
    <Code text="npx --no-install naru queue seek mailers --to earliest --topic emails" />
  </Empty>
)

const titles: Readonly<Record<string, string>> = {
  Group: 'Queue',
  'Time lag': 'Age',
  Lag: 'Unfinished',
}

export function Queues() {
  const filter = useParam('q')
  const offset = (usePage() - 1) * pageSize
  const query = useQuery<GroupPage>(
    path`/groups?type=share&filter=${filter}&offset=${offset}&limit=${pageSize}`,
  )
  return (
    <Page
      title="Queues"
      description="Unfinished jobs are waiting, running or delayed. The age is that of the oldest."
    >
      <div class="card">
        <header>
          <Search label="Filter queues" />
        </header>
        <Loaded query={query}>
          {({ groups, total }) => (
            <Table
              label="Queues"
              columns={columnsFor(groups)
                .filter(({ title }) => title !== 'Protocol')
                .map((column) => ({ ...column, title: titles[column.title] ?? column.title }))}
              rows={groups}
              total={total}
              rowKey={({ groupId }) => groupId}
              empty={filter === '' ? noQueues : 'No queue matches the filter'}
            />
          )}
        </Loaded>
      </div>
    </Page>
  )
}
