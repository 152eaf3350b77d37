import { useMemo } from 'preact/hooks'
import type { Payload, TopicRecord } from '../../../src/api-types.ts'
import { Highlighted } from '../../components/code.tsx'
import { Button } from '../../components/controls.tsx'
import { Empty } from '../../components/layout.tsx'
import { Badge, Notice, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { formatBytes, formatCount, formatList, formatTimestamp, plural } from '../../lib/format.ts'
import { setParams, useParam, useRoute } from '../../lib/router.ts'
import { RecordDrawer } from './record-drawer.tsx'
import { SearchControls, searchOf } from './search-controls.tsx'
import { type Search, type TopicShape, useRecords } from './use-records.ts'

const idOf = ({ partition, offset }: TopicRecord) => `${partition}/${offset}`
const open = (record: TopicRecord) => setParams({ record: idOf(record) })

function Preview({ payload }: { payload: Payload | null }) {
  if (payload === null) return <span class="muted">null</span>
  return <Highlighted text={payload.text} language={payload.isJson ? 'json' : 'text'} />
}

const columns: Column<TopicRecord>[] = [
  { title: 'Timestamp', variant: 'mono', cell: ({ timestampMs }) => formatTimestamp(timestampMs) },
  { title: 'Partition', variant: 'number', cell: ({ partition }) => partition },
  {
    title: 'Offset',
    variant: 'number',
    cell: (record) => (
      <Button
        label={record.offset}
        description={`Open record ${idOf(record)}`}
        variant="link"
        onClick={() => open(record)}
      />
    ),
  },
  { title: 'Key', variant: 'mono narrow', cell: ({ key }) => <Preview payload={key} /> },
  { title: 'Value', variant: 'mono fill', cell: ({ value }) => <Preview payload={value} /> },
  {
    title: 'Format',
    cell: ({ value }) => (
      <Badge tone={value?.schemaId ? 'info' : 'neutral'}>{value?.format ?? 'tombstone'}</Badge>
    ),
  },
  { title: 'Size', variant: 'number', cell: ({ value }) => formatBytes(value?.sizeBytes) },
]

export function Messages({ topic }: { topic: TopicShape }) {
  const { params } = useRoute()
  const search = searchOf(params)
  const recordId = params.get('record')
  return (
    <div class="card">
      <SearchControls partitions={topic.partitions.length} />
      <Results key={JSON.stringify(search)} topic={topic} search={search} />
      {recordId && <RecordDrawer topic={topic.name} id={recordId} search={search} />}
    </div>
  )
}

function Results({ topic, search }: { topic: TopicShape; search: Search }) {
  const isTail = search.from === 'newest'
  const isPaused = useParam('paused') !== '' && isTail
  const { records, scanned, remaining, unavailable, isReading, error, loadMore } = useRecords(
    topic,
    search,
    isPaused,
  )
  const rows = useMemo(() => {
    const ordered = records.toSorted((a, b) => a.timestampMs - b.timestampMs)
    return isTail ? ordered.reverse() : ordered
  }, [records, isTail])
  const counts = [
    plural(records.length, 'message'),
    scanned > records.length && `${formatCount(scanned)} read`,
    remaining > 0 && `${formatCount(remaining)} more in the topic`,
  ]
  return (
    <>
      <div class="status-bar">
        {isTail && !error && <State value={isPaused ? 'paused' : 'live'} />}
        <span>{counts.filter(Boolean).join(' · ')}</span>
        {isTail && (
          <Button
            label={isPaused ? 'Resume' : 'Pause'}
            icon={isPaused ? 'play' : 'pause'}
            variant="small"
            onClick={() => setParams({ paused: isPaused ? '' : '1' })}
          />
        )}
        {!isTail && (
          <Button label="Load more" variant="small" isDisabled={isReading} onClick={loadMore} />
        )}
      </div>
      {error && <Notice>{error.message}</Notice>}
      {unavailable.length > 0 && <Unavailable partitions={unavailable} />}
      <Table
        label="Messages"
        columns={columns}
        rows={rows}
        rowKey={idOf}
        onRowClick={open}
        empty={<NoMessages isReading={isReading} filter={search.filter} />}
      />
    </>
  )
}

function NoMessages({ isReading, filter }: { isReading: boolean; filter: string }) {
  return (
    <Empty icon="topics" title={isReading ? 'Waiting for messages…' : 'No messages'}>
      {filter !== '' && <p>None of those read so far matches the filter.</p>}
    </Empty>
  )
}

function Unavailable({ partitions }: { partitions: readonly number[] }) {
  const [noun, verb, pronoun] =
    partitions.length === 1 ? ['Partition', 'is', 'its'] : ['Partitions', 'are', 'their']
  return (
    <Notice tone="warn">
      {`${noun} ${formatList(partitions)} ${verb} unavailable, so ${pronoun} messages may be missing.`}
    </Notice>
  )
}
