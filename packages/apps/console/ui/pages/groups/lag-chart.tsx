import type { LagHistory } from '../../../src/history-types.ts'
import { Chart } from '../../components/chart.tsx'
import { History, HistoryRange } from '../../components/history.tsx'
import { Card } from '../../components/layout.tsx'
import { path } from '../../lib/api.ts'
import { formatCompact } from '../../lib/format.ts'

export function LagChart({ groupId, label = 'Lag' }: { groupId: string; label?: string }) {
  return (
    <Card title={`${label} by topic`} actions={<HistoryRange />}>
      <History<LagHistory> url={path`/groups/${groupId}`}>
        {(history) => (
          <Chart label={label} period={history} lines={history.lags} format={formatCompact} />
        )}
      </History>
    </Card>
  )
}
