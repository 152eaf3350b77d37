/** Config updates: a field mask selects the keys, and a map holds the new values. */

import type { Result } from '@naru/model'
import { invalidField } from '../calls/rejection.ts'

export type Configs = Readonly<Record<string, string>>

/**
 * Maps each key to its new value, or to undefined to reset it to the default. An unknown key
 * without a value is rejected, since a typo would otherwise pass as a reset.
 */
export function resolveConfigChanges(
  configs: Configs,
  names: readonly string[],
  isKnown: (name: string) => boolean,
): Result<Record<string, string | undefined>> {
  const values = new Map(Object.entries(configs))
  const unknownKey = names.find((name) => !values.has(name) && !isKnown(name))
  if (unknownKey !== undefined) {
    return invalidField('update_mask', `Unknown config "${unknownKey}" in update_mask`)
  }
  return Object.fromEntries(names.map((name) => [name, values.get(name)]))
}
