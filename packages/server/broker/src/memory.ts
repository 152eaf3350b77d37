import { type Clock, deriveBounds, type Logger, logMemoryBudget, MemoryPool } from '@naru/base'
import type { BrokerConfig } from './config/config.ts'
import {
  batchLimitBytes,
  brokerLimitBytes,
  brokerMemory,
  defaultMemoryPoolBytes,
  memoryKeys,
  minMemoryPoolBytes,
} from './config/memory-bounds.ts'

export function createMemoryPool(config: BrokerConfig, clock: Clock): MemoryPool {
  const isTiered = config.get('remote.log.storage.system.enable')
  const capacityBytes = memoryPoolBytes(config) - (isTiered ? remoteCacheBytes(config) : 0)
  return new MemoryPool(capacityBytes, clock, memoryBoundsOf(config).decompressedBatch)
}

/** The part of the budget that the cache of remote reads takes from the pool. */
export function remoteCacheBytes(config: BrokerConfig): number {
  const maxBytes = Math.floor(memoryPoolBytes(config) / 2)
  return Math.min(config.get('naru.remote.storage.cache.bytes'), maxBytes)
}

/** Kafka's default of -1 means unlimited; here it selects a safe limit. */
export function memoryPoolBytes(config: BrokerConfig): number {
  const bytes = config.get('queued.max.request.bytes')
  return bytes > 0 ? Math.max(bytes, minMemoryPoolBytes) : defaultMemoryPoolBytes
}

/** The bounds of one broker or shard, including those that have no key. */
export function memoryBoundsOf(config: BrokerConfig) {
  const bounds = deriveBounds(brokerMemory, limitOf(config))
  for (const name of memoryKeys) bounds[name] = config.get(name)
  const decompressedBatch = batchLimitBytes(limitOf(config))
  return { ...bounds, 'queued.max.request.bytes': memoryPoolBytes(config), decompressedBatch }
}

export function logMemoryBounds(config: BrokerConfig, logger: Logger): void {
  const budget = { limitBytes: limitOf(config), values: memoryBoundsOf(config) }
  logMemoryBudget(logger, brokerMemory, budget)
}

function limitOf(config: BrokerConfig): number {
  return brokerLimitBytes(config.memoryLimitBytes, config.get('naru.shards'))
}
