import { useMemo, useState } from 'preact/hooks'
import type { TopicRecord } from '../../../src/api-types.ts'
import { Button } from '../../components/controls.tsx'
import { Empty } from '../../components/layout.tsx'
import { LoadError, Notice, State } from '../../components/status.tsx'
import { formatCount, formatList, plural } from '../../lib/format.ts'
import { setParams, useParam, useRoute } from '../../lib/router.ts'
import { RecordDrawer } from './record-drawer.tsx'
import { idOf, RecordTable } from './record-table.tsx'
import { SearchControls, searchOf } from './search-controls.tsx'
import { Transfers } from './transfers.tsx'
import { type Search, type TopicShape, useRecords } from './use-records.ts'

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
  const { records, scanned, undecoded, gaps, remaining, unavailable, isReading, error, loadMore } =
    useRecords(topic, search, isPaused)
  const rows = useMemo(() => {
    const ordered = records.toSorted((a, b) => a.timestampMs - b.timestampMs)
    return isTail ? ordered.reverse() : ordered
  }, [records, isTail])
  const [selected, setSelected] = useState<ReadonlyMap<string, TopicRecord>>(new Map())
  const toggle = (record: TopicRecord) =>
    setSelected((last) => {
      const next = new Map(last)
      return next.delete(idOf(record)) ? next : next.set(idOf(record), record)
    })
  const counts = [
    (records.length > 0 || !error) && plural(records.length, 'message'),
    scanned > records.length && `${formatCount(scanned)} read`,
    remaining > 0 && `${formatCount(remaining)} more in the topic`,
    selected.size > 0 && `${formatCount(selected.size)} selected`,
  ]
  return (
    <>
      <div class="status-bar">
        {isTail && !error && <State value={isPaused ? 'paused' : 'live'} />}
        <span>{counts.filter(Boolean).join(' · ')}</span>
        <Transfers topic={topic.name} search={search} selected={[...selected.values()]} />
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
      {error && <LoadError error={error} />}
      {unavailable.length > 0 && <Unavailable partitions={unavailable} />}
      {gaps.length > 0 && <Notice tone="warn">{gaps.join('. ')}.</Notice>}
      {undecoded > 0 && (
        <Notice tone="warn">
          The filter could not decode {plural(undecoded, 'message')}, so matches may be missing.
        </Notice>
      )}
      <RecordTable
        rows={rows}
        selected={selected}
        onToggle={toggle}
        empty={
          error ? null : <NoMessages isReading={isReading} filter={search.filter + search.where} />
        }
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
