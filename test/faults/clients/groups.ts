/** The consumer groups of a fault run, one per rebalance protocol. */
import { hasJavaTools } from '../../support/java-tools.ts'

export interface Group {
  readonly name: string
  /** The number of member processes. */
  readonly size: number
  readonly sessionTimeoutMs: number
  /** kafkajs, or the Java consumer with the given `group.protocol`. */
  readonly protocol: 'kafkajs' | 'classic' | 'consumer'
}

const sessionTimeoutMs = 3_000

const groups: readonly Group[] = [
  // Eager rebalancing revokes all partitions.
  { name: 'eager', size: 3, sessionTimeoutMs, protocol: 'kafkajs' },
  // Cooperative rebalancing revokes only the partitions that change owner (KIP-429).
  { name: 'cooperative', size: 2, sessionTimeoutMs, protocol: 'classic' },
  // Server-side assignment (KIP-848).
  { name: 'consumer', size: 2, sessionTimeoutMs, protocol: 'consumer' },
]

/** Broker configs that allow the short session timeout. */
export const groupSettings = {
  'group.initial.rebalance.delay.ms': '100',
  'group.min.session.timeout.ms': String(sessionTimeoutMs),
  'group.consumer.min.session.timeout.ms': String(sessionTimeoutMs),
  'group.consumer.session.timeout.ms': String(sessionTimeoutMs),
  'group.consumer.min.heartbeat.interval.ms': '500',
  'group.consumer.heartbeat.interval.ms': '500',
}

/** The groups whose client is installed. kcat is not used because it does not report commits. */
export function availableGroups(): readonly Group[] {
  return groups.filter(({ protocol }) => protocol === 'kafkajs' || hasJavaTools())
}
