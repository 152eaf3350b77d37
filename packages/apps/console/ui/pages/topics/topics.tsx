import type { ListedTopic } from '../../../src/api-types.ts'
import { Code } from '../../components/code.tsx'
import { Field, InternalToggle, Search } from '../../components/controls.tsx'
import { type Fields, FormButton, parsePairs } from '../../components/dialog.tsx'
import { Empty, Page } from '../../components/layout.tsx'
import { measureColumn } from '../../components/quantity.tsx'
import { SampleTrafficControl } from '../../components/sample-traffic.tsx'
import { Loaded, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatBytes, formatCount, matches } from '../../lib/format.ts'
import { mutate, useQuery } from '../../lib/query.ts'
import { useParam } from '../../lib/router.ts'

const columns: Column<ListedTopic>[] = [
  {
    title: 'Name',
    variant: 'name',
    sortBy: ({ name }) => name,
    cell: ({ name }) => <a href={path`#/topics/${name}`}>{name}</a>,
  },
  { title: 'State', sortBy: ({ state }) => state, cell: ({ state }) => <State value={state} /> },
  {
    title: 'Partitions',
    variant: 'number',
    sortBy: ({ partitions }) => partitions,
    cell: ({ partitions }) => formatCount(partitions),
  },
  {
    title: 'Replicas',
    variant: 'number',
    sortBy: ({ replicas }) => replicas,
    cell: ({ replicas }) => replicas,
  },
  measureColumn('Records/s', ({ rate }) => rate.records),
  measureColumn('Bytes/s', ({ rate }) => rate.bytes, formatBytes),
  measureColumn('Size', ({ sizeBytes }) => sizeBytes, formatBytes),
  measureColumn('On disk', ({ diskBytes }) => diskBytes, formatBytes),
]

const noTopics = (
  <Empty icon="topics" title="No topics yet">
    <p>Create one here, or from a terminal:</p>
    <Code text="echo hello | npx --no-install naru produce orders" />
  </Empty>
)

export function Topics() {
  const filter = useParam('q')
  const showsInternal = useParam('internal') !== ''
  const isShown = ({ name, isInternal }: ListedTopic) =>
    matches(name, filter) && (showsInternal || !isInternal)
  return (
    <Page
      title="Topics"
      description="Open a topic to browse its messages."
      actions={<CreateTopic />}
    >
      <SampleTrafficControl />
      <div class="card">
        <header>
          <Search label="Filter topics" />
          <InternalToggle />
        </header>
        <Loaded query={useQuery<ListedTopic[]>('/topics')}>
          {(topics) => (
            <Table
              label="Topics"
              columns={columns}
              rows={topics.filter(isShown).sort((a, b) => (a.name < b.name ? -1 : 1))}
              rowKey={({ name }) => name}
              empty={filter === '' ? noTopics : 'No topic matches the filter'}
            />
          )}
        </Loaded>
      </div>
    </Page>
  )
}

async function create(field: Fields): Promise<void> {
  const count = (name: string) => Number(field(name)) || undefined
  const name = field('name')
  await mutate('POST', '/topics', {
    name,
    partitions: count('partitions'),
    replicas: count('replicas'),
    configs: parsePairs(field('configs')),
  })
  location.hash = path`#/topics/${name}`
}

function CreateTopic() {
  return (
    <FormButton
      button={{ label: 'Create topic', icon: 'plus', variant: 'primary' }}
      title="Create a topic"
      submitLabel="Create"
      onSubmit={create}
    >
      <Field label="Name">
        <input name="name" required />
      </Field>
      <div class="pair">
        <Field label="Partitions">
          <input name="partitions" type="number" min="1" placeholder="Cluster default" />
        </Field>
        <Field label="Replicas">
          <input name="replicas" type="number" min="1" placeholder="Cluster default" />
        </Field>
      </div>
      <Field label="Configs" hint="One name=value per line">
        <textarea name="configs" rows={3} placeholder="cleanup.policy=compact" />
      </Field>
    </FormButton>
  )
}
