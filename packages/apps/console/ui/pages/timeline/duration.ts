import type { Failover } from '../../../src/api-types.ts'
import { formatMs } from '../../lib/format.ts'

/**
 * Without the time of the failure, the duration is a lower bound, and zero says nothing. A planned
 * stop has none, because the broker serves its partitions until others lead them.
 */
export function durationText({ kind, durationMs }: Failover): string | undefined {
  if (kind === 'shutdown') return undefined
  if (kind === 'exit') return formatMs(durationMs)
  return durationMs > 0 ? `≥ ${formatMs(durationMs)}` : undefined
}
