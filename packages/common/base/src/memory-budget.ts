/**
 * Derives the defaults of a process's memory *bounds*, such as the size of a cache, from the limit
 * of its container. Each bound gets its minimum, plus its percentage of the memory that remains, up
 * to its maximum. Pure. A process without a limit has an infinite one. See
 * docs/reference/BROKER-RESOURCES.md#memory.
 */
import { formatBytes } from './format-bytes.ts'
import type { Logger } from './logger.ts'

export interface MemoryBound {
  /** The default without a limit. A limit never raises it. */
  readonly max: number
  /** The lowest value with which the process works. */
  readonly min: number
  /** Resident bytes for each unit of the bound, including copies that it does not count. */
  readonly cost: number
  /** The bound's part of the memory beyond the base and all minimums. At most 100 in total. */
  readonly percent: number
}

export interface MemoryProfile<Name extends string = string> {
  /** What no bound covers: code, heap, garbage that awaits collection, and fragmentation. */
  readonly baseBytes: number
  readonly bounds: Readonly<Record<Name, MemoryBound>>
}

/** Returns the default of each bound under the limit. */
export function deriveBounds<Name extends string>(
  { baseBytes, bounds }: MemoryProfile<Name>,
  limitBytes: number,
): Record<Name, number> {
  const entries = Object.entries<MemoryBound>(bounds)
  const minBytes = entries.reduce((sum, [, { min, cost }]) => sum + min * cost, baseBytes)
  const spareBytes = Math.max(0, limitBytes - minBytes)
  const derived = entries.map(([name, { max, min, cost, percent }]) => [
    name,
    Math.min(max, min + Math.floor((spareBytes * percent) / 100 / cost)),
  ])
  return Object.fromEntries(derived)
}

/** The estimated size of the process when it has reached all its bounds. */
export function requiredBytes<Name extends string>(
  { baseBytes, bounds }: MemoryProfile<Name>,
  values: Readonly<Record<NoInfer<Name>, number>>,
): number {
  const names = Object.keys(bounds) as Name[]
  return names.reduce((sum, name) => sum + values[name] * bounds[name].cost, baseBytes)
}

/**
 * Logs the bounds in effect under a limit, and warns if they do not fit. That is no error, because
 * a process seldom reaches all its bounds at once.
 */
export function logMemoryBudget<Name extends string>(
  logger: Pick<Logger, 'info' | 'warn'>,
  profile: MemoryProfile<Name>,
  { limitBytes, values }: { limitBytes: number; values: Readonly<Record<NoInfer<Name>, number>> },
): void {
  if (!Number.isFinite(limitBytes)) return
  const required = requiredBytes(profile, values)
  const sizes = { limit: formatBytes(limitBytes), required: formatBytes(required) }
  logger.info('memory-budget', { ...sizes, bounds: values })
  if (required <= limitBytes) return
  const defaults = deriveBounds(profile, limitBytes)
  const lower = (Object.keys(defaults) as Name[])
    .filter((name) => values[name] > defaults[name])
    .map((name) => `${name} from ${values[name]} to ${defaults[name]}`)
  const defaultsFit = requiredBytes(profile, defaults) <= limitBytes
  const remedy = defaultsFit ? `, or lower ${lower.join(', ')}` : ''
  const hint = `Overload may get the process killed. Raise the memory limit${remedy}`
  logger.warn('memory-limit-too-low', { ...sizes, hint })
}
