/** What the pages with charts share. The range is in the URL. */
import type { ComponentChildren } from 'preact'
import { historyRanges, type Period, type Throughput } from '../../src/history-types.ts'
import { formatBytes, formatCompact } from '../lib/format.ts'
import { useQuery } from '../lib/query.ts'
import { useParam } from '../lib/router.ts'
import { Chart } from './chart.tsx'
import { Card } from './layout.tsx'
import { RangeChoice } from './range-choice.tsx'
import { Loaded, Notice } from './status.tsx'

const ranges = Object.keys(historyRanges)
const refreshMs = 5000

function useRange(): string {
  const range = useParam('range')
  return ranges.includes(range) ? range : '15m'
}

export function HistoryRange() {
  return <RangeChoice ranges={ranges} current={useRange()} />
}

/** Loads the selected range, and says why any of it is missing. */
export function History<T extends Period>(props: {
  url: string
  children: (history: T) => ComponentChildren
}) {
  const query = useQuery<T>(`/history${props.url}?range=${useRange()}`, refreshMs)
  return (
    <Loaded query={query}>
      {(history) => (
        <>
          {history.notes.length > 0 && <Notice tone="neutral">{history.notes.join('\n')}</Notice>}
          {props.children(history)}
        </>
      )}
    </Loaded>
  )
}

export function ThroughputCharts({ history }: { history: Throughput }) {
  const { records, bytes } = history
  return (
    <div class="columns">
      <Card title="Records written per second">
        <Chart label="Records per second" period={history} lines={records} format={formatCompact} />
      </Card>
      <Card title="Bytes written per second">
        <Chart label="Bytes per second" period={history} lines={bytes} format={formatBytes} />
      </Card>
    </div>
  )
}
