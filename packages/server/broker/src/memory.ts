import { type Clock, MemoryPool } from '@naru/base'
import type { BrokerConfig } from './config/config.ts'

const defaultBytes = 256 << 20
export const minMemoryPoolBytes = 16 << 20

export function createMemoryPool(config: BrokerConfig, clock: Clock): MemoryPool {
  const isTiered = config.get('remote.log.storage.system.enable')
  return new MemoryPool(memoryPoolBytes(config) - (isTiered ? remoteCacheBytes(config) : 0), clock)
}

/** The part of the budget that the cache of remote reads takes from the pool. */
export function remoteCacheBytes(config: BrokerConfig): number {
  const maxBytes = Math.floor(memoryPoolBytes(config) / 2)
  return Math.min(config.get('naru.remote.storage.cache.bytes'), maxBytes)
}

/** Kafka's default of -1 means unlimited; here it selects a safe limit. */
export function memoryPoolBytes(config: BrokerConfig): number {
  const bytes = config.get('queued.max.request.bytes')
  return bytes > 0 ? Math.max(bytes, minMemoryPoolBytes) : defaultBytes
}
