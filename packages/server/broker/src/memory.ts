import { type Clock, MemoryPool } from '@naru/base'
import type { BrokerConfig } from './config/config.ts'

const defaultBytes = 256 << 20
const minBytes = 16 << 20

/** Kafka's default of -1 means unlimited; here it selects a safe limit. */
export function createMemoryPool(config: BrokerConfig, clock: Clock): MemoryPool {
  const bytes = config.get('queued.max.request.bytes')
  return new MemoryPool(bytes > 0 ? Math.max(bytes, minBytes) : defaultBytes, clock)
}
