import { CompactionTask, limitProducerState, type Partitions, RetentionTask } from '@naru/replicas'
import type { DynamicConfig } from './config/dynamic-config.ts'
import type { BrokerContext } from './context.ts'

/** Retention and compaction (`cleanup.policy`). */
export function createCleanupTasks(
  options: BrokerContext,
  { partitions, dynamicConfig }: { partitions: Partitions; dynamicConfig: DynamicConfig },
  disposables: AsyncDisposableStack,
): { start(): void } {
  const { config } = options
  const retention = new RetentionTask({
    ...options,
    partitions,
    intervalMs: config.number('log.retention.check.interval.ms'),
    producerExpirationMs: () => dynamicConfig.number('producer.id.expiration.ms'),
  })
  const compaction = new CompactionTask({
    ...options,
    partitions,
    cleanerConfig: () => cleanerConfig(dynamicConfig),
  })
  dynamicConfig.watch(['log.cleaner.backoff.ms'], () => compaction.reschedule())
  for (const reserve of options.diskReserves.values()) reserve.watch(() => retention.expedite())
  const maxProducers = config.number('naru.producer.state.max.entries')
  disposables.use(limitProducerState(options, partitions, maxProducers))
  disposables.defer(() => retention.stop())
  disposables.defer(() => compaction.stop())
  return {
    start: () => {
      retention.start()
      if (config.flag('log.cleaner.enable')) compaction.start()
    },
  }
}

function cleanerConfig(config: DynamicConfig) {
  const threads = config.number('log.cleaner.threads')
  const perThread = (name: string) => config.number(name) / Math.max(1, threads)
  return {
    threads,
    intervalMs: Math.max(1, config.number('log.cleaner.backoff.ms')),
    limits: {
      maxKeyBytes: Math.floor(perThread('log.cleaner.dedupe.buffer.size')),
      loadFactor: config.number('log.cleaner.io.buffer.load.factor'),
      bufferBytes: Math.floor(perThread('log.cleaner.io.buffer.size')),
      maxBytesPerSecond: perThread('log.cleaner.io.max.bytes.per.second'),
    },
  }
}
