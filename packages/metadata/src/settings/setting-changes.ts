/** Incremental config changes (KIP-339). */
import { kafkaErrors, listOf } from '@naru/model'
import { type Refusal, refusal } from '../decision.ts'
import { configKey, type MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'

/** By Kafka's numbers. */
export const configOperations = ['set', 'delete', 'append', 'subtract'] as const
export type ConfigOperation = (typeof configOperations)[number]

export interface ConfigChange {
  readonly name: string
  readonly operation: ConfigOperation
  readonly value: string | null
}

const { INVALID_CONFIG, INVALID_REQUEST } = kafkaErrors

/** `changedValue`: checks a value and returns its stored form. */
export function changedSettings(
  image: MetadataImage,
  resource: { readonly resourceType: number; readonly resourceName: string },
  changes: readonly ConfigChange[],
  changedValue: (change: ConfigChange) => string | Refusal,
): readonly MetadataRecord[] | Refusal {
  const own = image.configs.get(configKey(resource.resourceType, resource.resourceName))
  const records: MetadataRecord[] = []
  const seen = new Set<string>()
  for (const change of changes) {
    const { name } = change
    if (seen.has(name)) return refusal(INVALID_REQUEST, `The request changes ${name} twice`)
    seen.add(name)
    const value = change.operation === 'delete' ? null : changedValue(change)
    if (typeof value === 'object' && value !== null) return value
    // Deleting a setting that is not there is allowed: Kafka's tools delete all possible limits.
    if (value === null && own?.has(name) !== true) continue
    records.push({ type: 'config', ...resource, name, value })
  }
  return records
}

/** The unvalidated result of a change. `currentList`: the current value, if the key is a list. */
export function givenValue(
  { name, operation, value }: ConfigChange,
  currentList?: string,
): string | Refusal {
  if (value === null) return refusal(INVALID_REQUEST, `Null value for ${name}`)
  if (operation === 'set') return value
  if (currentList === undefined)
    return refusal(INVALID_CONFIG, `${name} is not a list: it can only be set`)
  const elements = new Set(listOf(currentList))
  for (const element of listOf(value)) {
    if (operation === 'append') elements.add(element)
    else elements.delete(element)
  }
  return [...elements].join(',')
}
