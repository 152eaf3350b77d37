import type { MetadataRuntime } from '@naru/consensus'
import type { LogDirectory } from '@naru/log'
import { shareGroupStateTopic } from '@naru/model'
import { maxHorizonGrowthBytes } from '@naru/records'
import {
  CompactionTask,
  EvictionTask,
  type Partitions,
  type ProducerLimit,
  RetentionTask,
} from '@naru/replicas'
import type { DynamicConfig } from './config/dynamic-config.ts'
import type { BrokerContext } from './context.ts'

interface Dependencies {
  readonly metadata: Pick<MetadataRuntime, 'image'>
  readonly partitions: Partitions
  readonly directories: ReadonlyMap<string, LogDirectory>
  readonly producerLimit: ProducerLimit
  readonly dynamicConfig: DynamicConfig
}

/**
 * Every acknowledgement writes a snapshot to `__share_group_state`, and a failover replays all that
 * are not compacted. That topic has a cleaner of its own, which never waits for a large log.
 */
const shareStateCleaner = { intervalMs: 1_000, maxKeyBytes: 16 << 20 }

/** Retention and compaction (`cleanup.policy`), and the eviction of uploaded segments. */
export function createCleanupTasks(
  options: BrokerContext,
  services: Dependencies,
  disposables: AsyncDisposableStack,
): { start(): void } {
  const { config } = options
  const { partitions, dynamicConfig } = services
  const retention = new RetentionTask({
    ...options,
    partitions,
    intervalMs: config.get('log.retention.check.interval.ms'),
    producerExpirationMs: () => dynamicConfig.get('producer.id.expiration.ms'),
  })
  const eviction = disposables.use(new EvictionTask({ ...options, partitions }))
  const compaction = new CompactionTask({
    ...options,
    partitions: {
      all: () => partitions.all().filter(({ topic }) => topic !== shareGroupStateTopic),
    },
    hasLaggingReplica: (replica) => partitions.hasLaggingReplica(replica),
    cleanerConfig: () => cleanerConfig(dynamicConfig, options),
  })
  const shareCompaction = createShareCompaction(options, services)
  dynamicConfig.watch(['log.cleaner.backoff.ms'], () => {
    compaction.reschedule()
    shareCompaction.reschedule()
  })
  for (const reserve of options.diskReserves.values()) reserve.watch(() => retention.expedite())
  // A replay restores expired producers, which must not keep new ones out until the next check.
  services.producerLimit.onReached = () => retention.expedite()
  disposables.defer(() => retention.stop())
  disposables.defer(() => compaction.stop())
  disposables.defer(() => shareCompaction.stop())
  return {
    start: () => {
      retention.start()
      partitions.watchConfigs((replica, before) => retention.onConfigChanged(replica, before))
      if (options.objectStore !== undefined) eviction.start(services.directories.values())
      if (!config.get('log.cleaner.enable')) return
      compaction.start()
      shareCompaction.start()
    },
  }
}

function createShareCompaction(
  options: BrokerContext,
  { metadata, partitions, dynamicConfig }: Dependencies,
): CompactionTask {
  const assigned = () => metadata.image.topics.get(shareGroupStateTopic)?.partitions ?? []
  const local = ({ partition }: { partition: number }) =>
    partitions.get(shareGroupStateTopic, partition) ?? []
  return new CompactionTask({
    ...options,
    partitions: { all: () => assigned().flatMap(local) },
    hasLaggingReplica: (replica) => partitions.hasLaggingReplica(replica),
    cleanerConfig: () => {
      const { threads, intervalMs, limits } = cleanerConfig(dynamicConfig, options)
      const isUsed = assigned().length > 0
      const maxKeyBytes = Math.min(limits.maxKeyBytes, shareStateCleaner.maxKeyBytes)
      return {
        threads: Math.min(threads, 1),
        intervalMs: isUsed ? Math.min(intervalMs, shareStateCleaner.intervalMs) : intervalMs,
        limits: { ...limits, maxKeyBytes },
      }
    },
  })
}

function cleanerConfig(config: DynamicConfig, { memory }: BrokerContext) {
  const threads = config.get('log.cleaner.threads')
  const perThread = (total: number) => total / Math.max(1, threads)
  return {
    threads,
    intervalMs: Math.max(1, config.get('log.cleaner.backoff.ms')),
    limits: {
      maxKeyBytes: Math.floor(perThread(config.get('log.cleaner.dedupe.buffer.size'))),
      loadFactor: config.get('log.cleaner.io.buffer.load.factor'),
      bufferBytes: Math.floor(perThread(config.get('log.cleaner.io.buffer.size'))),
      maxHeldBytes: memory.maxBatchBytes + maxHorizonGrowthBytes,
      maxBytesPerSecond: perThread(config.get('log.cleaner.io.max.bytes.per.second')),
    },
  }
}
