import { overallState, taskState } from '../../../src/connector-status.ts'
import { Search } from '../../components/controls.tsx'
import { Empty, Page } from '../../components/layout.tsx'
import { ServiceLoaded, useServiceQuery } from '../../components/service-page.tsx'
import { Badge, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { matches } from '../../lib/format.ts'
import { useParam } from '../../lib/router.ts'
import { ConnectorDrawer } from './connector-drawer.tsx'
import { EditConnector } from './connector-editor.tsx'
import { type Connector, unknownState, withUnknownState } from './connector-state.ts'

function Tasks({ tasks }: { tasks: Connector['status']['tasks'] }) {
  const count = (state: string) => tasks.filter((task) => taskState(task) === state).length
  if (count(unknownState) > 0) return <>–</>
  if (count('FAILED') > 0)
    return <Badge tone="bad">{`${count('FAILED')} of ${tasks.length} failed`}</Badge>
  return <>{`${count('RUNNING')} of ${tasks.length} running`}</>
}

const columns: Column<Connector>[] = [
  {
    title: 'Name',
    sortBy: ({ status }) => status.name,
    cell: ({ status: { name } }) => <a href={path`#/connectors?connector=${name}`}>{name}</a>,
  },
  { title: 'State', cell: ({ status }) => <State value={overallState(status)} /> },
  { title: 'Type', cell: ({ status }) => <Badge>{status.type}</Badge> },
  {
    title: 'Class',
    variant: 'mono',
    cell: ({ info }) => info.config['connector.class']?.split('.').at(-1),
  },
  {
    title: 'Topics',
    variant: 'narrow',
    cell: ({ info: { config } }) =>
      config['topics'] ??
      config['topics.regex'] ??
      config['topic'] ??
      config['topic.prefix'] ??
      '–',
  },
  { title: 'Tasks', cell: ({ status }) => <Tasks tasks={status.tasks} /> },
]

const noConnectors = (
  <Empty icon="connectors" title="No connectors yet">
    <p>Create one to connect a database, a search index, an object store or a file.</p>
  </Empty>
)

export function Connectors() {
  const query = useServiceQuery<Record<string, Connector>>(
    'connect',
    '/connectors?expand=status&expand=info',
  )
  const filter = useParam('q')
  const selected = useParam('connector')
  return (
    <Page
      title="Connectors"
      description="Sources and sinks that copy data between topics and other systems."
      actions={query.data && <EditConnector />}
    >
      <ServiceLoaded service="connect" query={query}>
        {(byName) => {
          const connectors = Object.values(byName).map((connector) =>
            query.error ? withUnknownState(connector) : connector,
          )
          const open = connectors.find(({ status }) => status.name === selected)
          return (
            <div class="card">
              <header>
                <Search label="Filter connectors" />
              </header>
              <Table
                label="Connectors"
                columns={columns}
                rows={connectors.filter(({ status }) => matches(status.name, filter))}
                rowKey={({ status }) => status.name}
                empty={filter === '' ? noConnectors : 'No connector matches the filter'}
              />
              {open && <ConnectorDrawer connector={open} />}
            </div>
          )
        }}
      </ServiceLoaded>
    </Page>
  )
}
