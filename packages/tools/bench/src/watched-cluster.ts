import { setTimeout as sleep } from 'node:timers/promises'
import { type Format, interruptSignal, printHint } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { NumberedLoad, perSecond, stallsUntil } from '@naru/demo'
import { withNewTopic } from './bench-context.ts'
import { benchTarget } from './bench-options.ts'
import type { StallStats } from './stall-report.ts'

export interface WatchOptions {
  /** Milliseconds. */
  readonly duration: number
  /** Minimum stall duration to report, in milliseconds. */
  readonly longerThan: number
  readonly format: Format
}

const timeout = 10_000
/** Longer than any failover, so that no record expires during one. */
const retryMs = 60_000

/** Produces to an existing cluster while the user injects faults, until timeout or interrupt. */
export function observeStalls(bootstrap: string, options: WatchOptions): Promise<StallStats[]> {
  const { duration, longerThan, format } = options
  const signal = interruptSignal()
  const connection = { bootstrap, timeout, retryMs, format }
  const topicOptions = { partitions: 1, timeout }
  return withClient(connection, 'watch the cluster', (client) =>
    withNewTopic(
      client,
      benchTarget(connection),
      topicOptions,
      async ({ topic: { name: topic } }) => {
        const producers = (['steady', 'awaited'] as const).map((load) => {
          const loadOptions = { topic, perSecond, isAwaited: load === 'awaited' }
          return { load, records: new NumberedLoad(client.producer(), loadOptions) }
        })
        printHint(
          `kill a broker to measure write stalls longer than ${longerThan} ms; press Ctrl-C to stop`,
        )
        await sleep(duration, undefined, { signal }).catch(() => {})
        const endMs = Date.now()
        return producers.map(({ load, records }) => {
          records.end()
          const durationsMs = stallsUntil(endMs, records.acknowledged, longerThan)
          return { load, durationsMs, failed: records.failures.length }
        })
      },
    ),
  )
}
