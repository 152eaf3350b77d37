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
    intervalMs: config.get('log.retention.check.interval.ms'),
    producerExpirationMs: () => dynamicConfig.get('producer.id.expiration.ms'),
  })
  const compaction = new CompactionTask({
    ...options,
    partitions,
    cleanerConfig: () => cleanerConfig(dynamicConfig),
  })
  dynamicConfig.watch(['log.cleaner.backoff.ms'], () => compaction.reschedule())
  for (const reserve of options.diskReserves.values()) reserve.watch(() => retention.expedite())
  const maxProducers = config.get('naru.producer.state.max.entries')
  disposables.use(limitProducerState(options, partitions, maxProducers))
  disposables.defer(() => retention.stop())
  disposables.defer(() => compaction.stop())
  return {
    start: () => {
      retention.start()
      if (config.get('log.cleaner.enable')) compaction.start()
    },
  }
}

function cleanerConfig(config: DynamicConfig) {
  const threads = config.get('log.cleaner.threads')
  const perThread = (total: number) => total / Math.max(1, threads)
  return {
    threads,
    intervalMs: Math.max(1, config.get('log.cleaner.backoff.ms')),
    limits: {
      maxKeyBytes: Math.floor(perThread(config.get('log.cleaner.dedupe.buffer.size'))),
      loadFactor: config.get('log.cleaner.io.buffer.load.factor'),
      bufferBytes: Math.floor(perThread(config.get('log.cleaner.io.buffer.size'))),
      maxBytesPerSecond: perThread(config.get('log.cleaner.io.max.bytes.per.second')),
    },
  }
}
