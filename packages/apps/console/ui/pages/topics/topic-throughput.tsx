import type { Throughput } from '../../../src/trend-types.ts'
import { ThroughputCharts, TrendRange, Trends } from '../../components/trends.tsx'
import { path } from '../../lib/api.ts'

export function TopicThroughput({ topic }: { topic: string }) {
  return (
    <>
      <div class="cluster">
        <TrendRange />
      </div>
      <Trends<Throughput> url={path`/topics/${topic}`}>
        {(trends) => <ThroughputCharts trends={trends} />}
      </Trends>
    </>
  )
}
