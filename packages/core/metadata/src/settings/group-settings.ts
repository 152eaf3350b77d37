/** Validates and applies per-group config overrides. */
import { kafkaErrors, resourceTypes, validateGroupConfig } from '@naru/model'
import { type Rejection, rejectWith } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { applyOperation, type ConfigChange, configRecords } from './setting-changes.ts'

/** The group does not have to exist yet. */
export function decideGroupSettings(
  image: MetadataImage,
  { group, changes }: { readonly group: string; readonly changes: readonly ConfigChange[] },
): readonly MetadataRecord[] | Rejection {
  if (group === '') {
    return rejectWith(
      kafkaErrors.INVALID_REQUEST,
      'Group id must not be empty: default configs are not supported for groups',
    )
  }
  const resource = { resourceType: resourceTypes.group, resourceName: group }
  return configRecords(image, resource, changes, (change) => {
    const rawValue = applyOperation(change)
    if (typeof rawValue === 'object') return rawValue
    const validated = validateGroupConfig(change.name, rawValue)
    return validated.problem === undefined
      ? validated.value
      : rejectWith(kafkaErrors.INVALID_CONFIG, validated.problem)
  })
}
