import { Code } from '../../components/code.tsx'
import { Card, Empty, Page } from '../../components/layout.tsx'
import { ServiceLoaded, useServiceQuery } from '../../components/service-page.tsx'
import { Badge, Notice, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatCount, formatList } from '../../lib/format.ts'
import { FlowLink } from '../flow/flow-link.tsx'
import { AddTopics, CreateMirror } from './mirror-forms.tsx'

interface MirroredTopic {
  readonly topic: string
  readonly targetTopic: string
  readonly state: string
  readonly lag: number | null
  readonly error: string | null
  readonly partitions: readonly unknown[]
}

interface Mirror {
  readonly name: string
  readonly mode: string
  readonly source: string
  readonly patterns: readonly string[]
  readonly error: string | null
  readonly topics: readonly MirroredTopic[]
}

const columns: Column<MirroredTopic>[] = [
  { title: 'Source topic', sortBy: ({ topic }) => topic, cell: ({ topic }) => topic },
  {
    title: 'Local topic',
    cell: ({ targetTopic }) => <a href={path`#/topics/${targetTopic}`}>{targetTopic}</a>,
  },
  {
    title: 'State',
    variant: 'wrap',
    cell: ({ state, error }) => (
      <>
        <State value={state} />
        {error && <small>{error}</small>}
      </>
    ),
  },
  { title: 'Partitions', variant: 'number', cell: ({ partitions }) => partitions.length || '–' },
  {
    title: 'Lag',
    variant: 'number',
    sortBy: ({ lag }) => lag ?? 0,
    cell: ({ lag }) => formatCount(lag ?? undefined),
  },
]

const noMirrors = (
  <div class="card">
    <Empty icon="mirrors" title="No mirrors yet">
      <p>Create one here, or from a terminal:</p>
      <Code text="npx --no-install naru mirror create east --source HOST:PORT --topics orders" />
    </Empty>
  </div>
)

export function Mirrors() {
  const query = useServiceQuery<Mirror[]>('mirror', '/mirrors')
  return (
    <Page
      title="Mirrors"
      description="Topics that are replicated from other clusters."
      actions={query.data && <CreateMirror />}
    >
      <ServiceLoaded service="mirror" query={query}>
        {(mirrors) =>
          mirrors.length === 0
            ? noMirrors
            : mirrors.map((mirror) => <MirrorCard key={mirror.name} mirror={mirror} />)
        }
      </ServiceLoaded>
    </Page>
  )
}

function MirrorCard({
  mirror: { name, mode, source, patterns, error, topics },
}: {
  mirror: Mirror
}) {
  const origin = (
    <>
      <span class="muted">
        {formatList(patterns)} from {source}
      </span>
      <Badge tone="info">{mode}</Badge>
      <FlowLink kind="mirror" name={name} variant="small" />
      <AddTopics mirror={name} />
    </>
  )
  return (
    <Card title={name} actions={origin}>
      {error && <Notice>{error}</Notice>}
      <Table
        label={`Topics of ${name}`}
        prefix={`${name}-`}
        columns={columns}
        rows={topics}
        rowKey={({ topic }) => topic}
        empty="No topic matches"
      />
      <Commands name={name} isPromotable={mode !== 'prefixed'} />
    </Card>
  )
}

function Commands({ name, isPromotable }: { name: string; isPromotable: boolean }) {
  const commands = {
    'Compare with the source': `verify ${name}`,
    ...(isPromotable && { 'Stop copying and allow writes': `promote ${name}` }),
    'Stop copying a topic': `remove ${name} TOPIC`,
    'Delete the mirror': `delete ${name}`,
  }
  return (
    <dl class="commands">
      {Object.entries(commands).map(([purpose, command]) => (
        <div key={purpose}>
          <dt>{purpose}</dt>
          <dd class="mono">naru mirror {command}</dd>
        </div>
      ))}
    </dl>
  )
}
