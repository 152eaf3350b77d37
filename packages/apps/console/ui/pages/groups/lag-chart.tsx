import type { LagTrend } from '../../../src/trend-types.ts'
import { Chart } from '../../components/chart.tsx'
import { Card } from '../../components/layout.tsx'
import { TrendRange, Trends } from '../../components/trends.tsx'
import { path } from '../../lib/api.ts'
import { formatCompact } from '../../lib/format.ts'

export function LagChart({ groupId, label = 'Lag' }: { groupId: string; label?: string }) {
  return (
    <Card title={`${label} by topic`} actions={<TrendRange />}>
      <Trends<LagTrend> url={path`/groups/${groupId}`}>
        {(trends) => (
          <Chart label={label} period={trends} lines={trends.lags} format={formatCompact} />
        )}
      </Trends>
    </Card>
  )
}
