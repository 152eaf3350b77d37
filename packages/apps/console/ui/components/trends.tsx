/** What the pages with charts share. The range is in the URL. */
import type { ComponentChildren } from 'preact'
import { type Period, type Throughput, trendRanges } from '../../src/trend-types.ts'
import { formatBytes, formatCompact } from '../lib/format.ts'
import { useQuery } from '../lib/query.ts'
import { useParam } from '../lib/router.ts'
import { Chart } from './chart.tsx'
import { Card } from './layout.tsx'
import { RangeChoice } from './range-choice.tsx'
import { Loaded, Notice } from './status.tsx'

const ranges = Object.keys(trendRanges)
const refreshMs = 5000

function useRange(): string {
  const range = useParam('range')
  return ranges.includes(range) ? range : '15m'
}

export function TrendRange() {
  return <RangeChoice ranges={ranges} current={useRange()} />
}

/** Loads the selected range, and says why any of it is missing. */
export function Trends<T extends Period>(props: {
  url: string
  children: (trends: T) => ComponentChildren
}) {
  const query = useQuery<T>(`/trends${props.url}?range=${useRange()}`, refreshMs)
  return (
    <Loaded query={query}>
      {(trends) => (
        <>
          {trends.notes.length > 0 && <Notice tone="neutral">{trends.notes.join('\n')}</Notice>}
          {props.children(trends)}
        </>
      )}
    </Loaded>
  )
}

export function ThroughputCharts({ trends }: { trends: Throughput }) {
  const { records, bytes } = trends
  return (
    <div class="columns">
      <Card title="Records written per second">
        <Chart label="Records per second" period={trends} lines={records} format={formatCompact} />
      </Card>
      <Card title="Bytes written per second">
        <Chart label="Bytes per second" period={trends} lines={bytes} format={formatBytes} />
      </Card>
    </div>
  )
}
