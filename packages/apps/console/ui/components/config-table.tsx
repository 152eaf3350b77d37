import type { ComponentChildren } from 'preact'
import type { Config } from '../../src/api-types.ts'
import { formatBytes, formatDuration, matches } from '../lib/format.ts'
import { useQuery } from '../lib/query.ts'
import { useParam } from '../lib/router.ts'
import { Search } from './controls.tsx'
import { Card } from './layout.tsx'
import { Badge, Loaded } from './status.tsx'
import { type Column, Table } from './table.tsx'

const sourceLabels: Readonly<Record<string, string>> = {
  allBrokers: 'all brokers',
  brokerFile: 'config file',
}

const maxInt64 = String(2n ** 63n - 1n)

/** Restates a large number of milliseconds or bytes, or a value that means no limit. */
function withUnit({ name, value }: Config): string | undefined {
  if (value === maxInt64 || (value === '-1' && name.includes('retention.'))) return 'unlimited'
  const number = Number(value)
  if (!Number.isSafeInteger(number) || number < 10_000) return undefined
  if (name.endsWith('.ms')) return formatDuration(number)
  return name.endsWith('.bytes') ? formatBytes(number) : undefined
}

/** Lets lists, paths and class names wrap after a separator. */
function Wrappable({ text }: { text: string }) {
  return text.split(/(?<=[,/]|[a-z]\.)/).flatMap((part, index) => [part, <wbr key={index} />])
}

const columns: Column<Config>[] = [
  {
    title: 'Name',
    variant: 'wrap half',
    cell: ({ name, documentation }) => (
      <>
        <span class="mono">{name}</span>
        <small>{documentation?.replaceAll('`', '')}</small>
      </>
    ),
  },
  {
    title: 'Value',
    variant: 'mono wrap',
    cell: (config) => (
      <>
        {config.isSensitive ? '••••••' : <Wrappable text={config.value || '–'} />}
        <small>{withUnit(config)}</small>
      </>
    ),
  },
  {
    title: 'Source',
    cell: ({ source = 'unknown' }) => (
      <Badge tone={source === 'default' ? 'neutral' : 'info'}>
        {sourceLabels[source] ?? source}
      </Badge>
    ),
  },
]

/** Lists the configs that differ from their defaults first. */
export function ConfigTable({
  url,
  action,
}: {
  url: string
  action?: (config: Config) => ComponentChildren
}) {
  const filter = useParam('q')
  const rank = ({ source = '' }: Config) => ['brokerFile', 'default'].indexOf(source)
  return (
    <Card title="Configuration" actions={<Search label="Filter configs" />}>
      <Loaded query={useQuery<Config[]>(url, 10_000)}>
        {(configs) => (
          <Table
            label="Configs"
            columns={
              action
                ? [...columns, { title: 'Actions', variant: 'actions', cell: action }]
                : columns
            }
            rows={configs
              .filter(({ name }) => matches(name, filter))
              .sort((a, b) => rank(a) - rank(b))}
            rowKey={({ name }) => name}
            empty="No config matches the filter"
          />
        )}
      </Loaded>
    </Card>
  )
}
