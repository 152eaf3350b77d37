/** Incremental config changes (KIP-339). */
import { isError, kafkaErrors, listOf, type Result } from '@naru/model'
import { configKey, type MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'

/** Indexed by Kafka's operation id. */
export const configOperations = ['set', 'delete', 'append', 'subtract'] as const
export type ConfigOperation = (typeof configOperations)[number]

export interface ConfigChange {
  readonly name: string
  readonly operation: ConfigOperation
  readonly value: string | null
}

const { INVALID_CONFIG, INVALID_REQUEST } = kafkaErrors

/** Returns the config records. `resolveValue` validates a value and returns its stored form. */
export function configRecords(
  image: MetadataImage,
  resource: { readonly resourceType: number; readonly resourceName: string },
  changes: readonly ConfigChange[],
  resolveValue: (change: ConfigChange) => Result<string>,
): Result<readonly MetadataRecord[]> {
  const overrides = image.configs.get(configKey(resource.resourceType, resource.resourceName))
  const records: MetadataRecord[] = []
  const seen = new Set<string>()
  for (const change of changes) {
    const { name } = change
    if (seen.has(name))
      return INVALID_REQUEST.withMessage(`Duplicate config key ${name} in the request`)
    seen.add(name)
    const value = change.operation === 'delete' ? null : resolveValue(change)
    if (isError(value)) return value
    // Deleting an unset key is allowed: Kafka's tools delete all throttle keys unconditionally.
    if (value === null && overrides?.has(name) !== true) continue
    records.push({ type: 'config', ...resource, name, value })
  }
  return records
}

/** The unvalidated result of a change. `currentList`: the current value, if the key is a list. */
export function applyOperation(
  { name, operation, value }: ConfigChange,
  currentList?: string,
): Result<string> {
  if (value === null) return INVALID_REQUEST.withMessage(`Value of ${name} must not be null`)
  if (operation === 'set') return value
  if (currentList === undefined)
    return INVALID_CONFIG.withMessage(`Cannot ${operation}: ${name} is not a list`)
  const elements = new Set(listOf(currentList))
  for (const element of listOf(value)) {
    if (operation === 'append') elements.add(element)
    else elements.delete(element)
  }
  return [...elements].join(',')
}
