/** Where a new query starts in its streams, unless it has `START_FROM` (decision 0023). */
import { semanticsOf } from './semantics.ts'

export const offsetResetKey = 'ksql.streams.auto.offset.reset'
export const startChecksKey = 'naru.query.start.checks.enable'

export function startPositionOf(
  kind: 'persistent' | 'push',
  properties: Readonly<Record<string, unknown>>,
): 'earliest' | 'latest' {
  const chosen = properties[offsetResetKey]
  if (chosen === 'earliest' || chosen === 'latest') return chosen
  return kind === 'persistent' && semanticsOf(properties) === 'standard' ? 'earliest' : 'latest'
}
