/**
 * How a service divides the memory limit of its container.
 * See docs/reference/BROKER-RESOURCES.md#memory.
 */
import {
  deriveBounds,
  type Logger,
  logMemoryBudget,
  type MemoryBound,
  type MemoryProfile,
} from '@naru/base'
import type { Setting } from '@naru/model'
import { commonKeys, type ServiceKeys } from './config.ts'

interface Definition {
  readonly keys: ServiceKeys
  readonly memoryBounds?: Readonly<Record<string, MemoryBound>>
}

/**
 * The cost is 4 because a body is in memory as bytes, as text, parsed, and in the service's own
 * form. One user may take half of the bound, so the minimum must fit two bodies of the default
 * `max.request.bytes`.
 */
const bufferedBytes: MemoryBound = { max: 64 << 20, min: 16 << 20, cost: 4, percent: 20 }

export function memoryProfileOf({ memoryBounds }: Definition): MemoryProfile {
  return { baseBytes: 192 << 20, bounds: { 'max.buffered.bytes': bufferedBytes, ...memoryBounds } }
}

/** The defaults under a memory limit. They go before the operator's settings. */
export function memorySettings(definition: Definition, limitBytes: number): Setting[] {
  if (!Number.isFinite(limitBytes)) return []
  return Object.entries(deriveBounds(memoryProfileOf(definition), limitBytes))
    .filter(([name]) => name in commonKeys || name in definition.keys)
    .map(([name, value]) => ({ name, value: String(value), where: 'memory limit' }))
}

/** Logs the bounds in effect, and returns them. */
export function applyMemoryBounds(
  definition: Definition,
  config: Readonly<Record<string, unknown>>,
  { limitBytes, logger }: { limitBytes: number; logger: Logger },
): Record<string, number> {
  const profile = memoryProfileOf(definition)
  const values = deriveBounds(profile, limitBytes)
  for (const name of Object.keys(values)) values[name] = Number(config[name] ?? values[name])
  logMemoryBudget(logger, profile, { limitBytes, values })
  return values
}
