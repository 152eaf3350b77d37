/** Config updates: a field mask selects the keys, and a map holds the new values. */

import type { Result } from '@naru/model'
import { invalidField } from '../calls/rejection.ts'

export type Configs = Readonly<Record<string, string>>
/** The new value of each key, or undefined to reset it to the default. */
export type ConfigChanges = Readonly<Record<string, string | undefined>>

export interface ConfigResource {
  readonly kind: 'topic' | 'broker'
  /** A topic name or a node id. Empty for the defaults of all brokers. */
  readonly name: string
}

/**
 * Looks up the new value of each key. An unknown key without a value is rejected, since a typo
 * would otherwise pass as a reset.
 */
export function resolveConfigChanges(
  configs: Configs,
  names: readonly string[],
  isKnown: (name: string) => boolean,
): Result<ConfigChanges> {
  const values = new Map(Object.entries(configs))
  const unknownKey = names.find((name) => !values.has(name) && !isKnown(name))
  if (unknownKey !== undefined) {
    return invalidField('update_mask', `Unknown config "${unknownKey}" in update_mask`)
  }
  return Object.fromEntries(names.map((name) => [name, values.get(name)]))
}
