import type { Throughput } from '../../../src/history-types.ts'
import { History, HistoryRange, ThroughputCharts } from '../../components/history.tsx'
import { path } from '../../lib/api.ts'

export function TopicThroughput({ topic }: { topic: string }) {
  return (
    <>
      <div class="cluster">
        <HistoryRange />
      </div>
      <History<Throughput> url={path`/topics/${topic}`}>
        {(history) => <ThroughputCharts history={history} />}
      </History>
    </>
  )
}
