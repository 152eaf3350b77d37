/** A worker's Prometheus metrics, with one sample per mirror. */
import { Counter, Gauge, type Registry } from 'prom-client'
import type { Mirror } from './mirror.ts'
import type { Worker } from './worker.ts'

interface MetricDefinition {
  /** A name that ends with `_total` is a counter's. */
  readonly name: string
  readonly help: string
  /** Undefined omits the sample. */
  read(running: Worker['running'][number]): number | undefined
}

/** The copier's values cover one worker's partitions. The others cover the whole mirror. */
const definitions: readonly MetricDefinition[] = [
  {
    name: 'naru_mirror_lag_records',
    help: 'Source offsets that are not fetched yet.',
    read: ({ copier }) => copier.lag,
  },
  {
    name: 'naru_mirror_failed_partitions',
    help: 'Partitions that have stopped or are failing.',
    read: ({ copier }) => copier.failedPartitions,
  },
  {
    name: 'naru_mirror_copied_bytes_total',
    help: 'Bytes of the source batches that were copied.',
    read: ({ copier }) => copier.copiedBytes,
  },
  {
    name: 'naru_mirror_skipped_offsets_total',
    help: 'Offsets deleted before they were copied.',
    read: ({ copier }) => copier.skippedOffsets,
  },
  {
    name: 'naru_mirror_sync_errors',
    help: 'Errors in copying topics, configs and group offsets.',
    read({ mirror }) {
      const { mirror: error, topics = {} } = lastPassOf(mirror) ?? {}
      return Object.keys(topics).length + (error === undefined ? 0 : 1)
    },
  },
  {
    name: 'naru_mirror_lag_seconds',
    help: 'Age of the latest state of the source whose records are known to be copied.',
    read: ({ mirror }) => secondsSince(mirror, 'copiedAtMs'),
  },
  {
    name: 'naru_mirror_offset_age_seconds',
    help: 'Age of the oldest copied offsets of a group without members on the target.',
    read: ({ mirror }) =>
      mirror.definition.groups.length > 0 ? secondsSince(mirror, 'oldestAtMs') : undefined,
  },
  {
    name: 'naru_mirror_late_writes',
    help: 'Offsets of promoted topics that only the source has.',
    read: ({ mirror }) => lastPassOf(mirror)?.lateWrites,
  },
]

export function addMetrics(registry: Registry, worker: Worker, label: 'name' | 'id'): void {
  for (const { name, help, read } of definitions) {
    const Metric = name.endsWith('_total') ? Counter : Gauge
    const metric: Pick<Counter, 'reset' | 'inc'> = new Metric({
      name,
      help,
      labelNames: ['mirror'],
      registers: [registry],
      collect() {
        metric.reset()
        for (const running of worker.running) {
          const value = read(running)
          if (value !== undefined) metric.inc({ mirror: running.mirror.definition[label] }, value)
        }
      },
    })
  }
}

function lastPassOf({ definition, context }: Mirror) {
  return context.store.syncErrors.get(definition.id)
}

/** Computed at each scrape, so that the age also grows while no pass completes. */
function secondsSince(
  { definition, context, activeLinks }: Mirror,
  time: 'copiedAtMs' | 'oldestAtMs',
) {
  const timeMs = context.store.offsetTimes.get(definition.id)?.[time]
  if (timeMs === undefined || activeLinks.length === 0) return undefined
  return Math.max(0, context.clock.now() - timeMs) / 1000
}
