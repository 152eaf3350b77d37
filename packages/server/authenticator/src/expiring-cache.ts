import type { Clock } from '@naru/base'
import { LRUCache } from 'lru-cache'

const maxEntries = 10_000
const maxAgeMs = 300_000

export type ExpiringCache<V extends NonNullable<unknown>> = Pick<LRUCache<string, V>, 'get' | 'set'>

/** Returns an LRU cache whose values expire five minutes after they were set. */
export function expiringCache<V extends NonNullable<unknown>>(
  clock: Pick<Clock, 'monotonic'>,
): ExpiringCache<V> {
  return new LRUCache<string, V>({
    // Unlike `max`, `maxSize` allocates no memory in advance.
    maxSize: maxEntries,
    sizeCalculation: () => 1,
    ttl: maxAgeMs,
    // A value set at time 0 would never expire.
    perf: { now: () => clock.monotonic() + 1 },
    // Any other resolution starts a real timer.
    ttlResolution: 0,
  })
}
