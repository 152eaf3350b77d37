import { addLabeledCounter, addLabeledGauge } from '@naru/service-kit'
import type { Worker } from './cluster/worker.ts'
import type { WorkerContext } from './config/worker-keys.ts'
import type { RetainedLogs } from './retained-logs.ts'

type ByConnector = () => Iterable<readonly [connector: string, value: number]>

export function addMetrics({ metrics }: WorkerContext, worker: Worker, logs: RetainedLogs): void {
  const add = (kind: typeof addLabeledGauge, name: string, help: string, read: ByConnector) =>
    kind(metrics, `naru_connect_${name}`, help, ['connector'], () =>
      Array.from(read(), ([connector, value]) => [{ connector }, value] as const),
    )
  const gauge = add.bind(undefined, addLabeledGauge)
  const counter = (name: string, field: 'records' | 'skipped' | 'filtered', help: string) =>
    add(addLabeledCounter, `${name}_total`, help, () =>
      Array.from(worker.counters, ([connector, counts]) => [connector, counts[field]] as const),
    )
  for (const state of ['RUNNING', 'PAUSED', 'RESTARTING', 'FAILED'] as const) {
    gauge(`tasks_${state.toLowerCase()}`, `Tasks of this worker in state ${state}.`, () =>
      worker.countTasks(state),
    )
  }
  gauge('tasks_retrying', 'Tasks of this worker that repeat something that fails.', () =>
    worker.countRetrying(),
  )
  addLabeledGauge(
    metrics,
    'naru_connect_tables',
    'Tables of the tasks of this worker that are loading, following, waiting or set aside.',
    ['connector', 'state'],
    () => worker.countTables(),
  )
  gauge('lag_seconds', 'How far the slowest task of this worker is behind its input.', () =>
    worker.lagSeconds(),
  )
  gauge('retained_wal_bytes', 'The log that a database keeps for a source.', () => logs.bytes)
  counter('records', 'records', 'Records that the tasks have moved.')
  counter('skipped_records', 'skipped', 'Invalid records that were skipped, and dropped records.')
  counter('filtered_records', 'filtered', 'Records that transforms have dropped.')
}
