import { Code } from '../../components/code.tsx'
import { Card, Empty, Page } from '../../components/layout.tsx'
import { ServiceLoaded, useServiceQuery } from '../../components/service-page.tsx'
import { Badge, Notice, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { formatCount, formatDuration, formatList } from '../../lib/format.ts'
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

interface MirroredGroup {
  readonly group: string
  readonly type: string
  readonly sourceMembers: number | null
  readonly targetMembers: number | null
  readonly offsetAgeMs: number | null
}

interface Mirror {
  readonly name: string
  readonly mode: string
  readonly source: string
  readonly patterns: readonly string[]
  readonly error: string | null
  readonly topics: readonly MirroredTopic[]
  readonly groupStatuses: readonly MirroredGroup[]
  readonly warnings: readonly string[]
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

const groupColumns: Column<MirroredGroup>[] = [
  { title: 'Group', sortBy: ({ group }) => group, cell: ({ group }) => group },
  { title: 'Type', cell: ({ type }) => type },
  { title: 'Source members', variant: 'number', cell: (row) => row.sourceMembers ?? '–' },
  { title: 'Local members', variant: 'number', cell: (row) => row.targetMembers ?? '–' },
  {
    title: 'Age of offsets',
    variant: 'number',
    sortBy: ({ offsetAgeMs }) => offsetAgeMs ?? 0,
    cell: ({ offsetAgeMs }) => (offsetAgeMs === null ? '–' : formatDuration(offsetAgeMs)),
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
  mirror: { name, mode, source, patterns, error, warnings, topics, groupStatuses },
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
      {warnings.length > 0 && (
        <Notice tone="warn">
          {warnings.map((warning) => (
            <div key={warning}>{warning}</div>
          ))}
        </Notice>
      )}
      <Table
        label={`Topics of ${name}`}
        prefix={`${name}-`}
        columns={columns}
        rows={topics}
        rowKey={({ topic }) => topic}
        empty="No topic matches"
      />
      {groupStatuses.length > 0 && (
        <Table
          label={`Groups of ${name}`}
          prefix={`${name}-groups-`}
          columns={groupColumns}
          rows={groupStatuses}
          rowKey={({ group }) => group}
          empty="No group matches"
        />
      )}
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
