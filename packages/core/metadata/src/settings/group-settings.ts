/** Validates and applies per-group config overrides. */

import { isError, kafkaErrors, type Result, resourceTypes, validateGroupConfig } from '@naru/model'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { queueTopicsKey, shareDefaultsKey } from './queue-topics.ts'
import { applyOperation, type ConfigChange, configRecords } from './setting-changes.ts'

/** The group does not have to exist yet. */
export function decideGroupSettings(
  image: MetadataImage,
  { group, changes }: { readonly group: string; readonly changes: readonly ConfigChange[] },
): Result<readonly MetadataRecord[]> {
  if (group === '') {
    return kafkaErrors.INVALID_REQUEST.withMessage(
      'Group id must not be empty: default configs are not supported for groups',
    )
  }
  const resource = { resourceType: resourceTypes.group, resourceName: group }
  // A group that stops being a queue loses its list of topics (`queue-topics.ts`). The list would
  // not be maintained, and so would be outdated if the group became a queue again.
  const endsQueue = changes.some(
    ({ name, operation, value }) =>
      name === shareDefaultsKey && (operation === 'delete' || value !== 'queue'),
  )
  const removal = { name: queueTopicsKey, operation: 'delete', value: null } as const
  return configRecords(image, resource, endsQueue ? [...changes, removal] : changes, (change) => {
    const rawValue = applyOperation(change)
    if (isError(rawValue)) return rawValue
    const validated = validateGroupConfig(change.name, rawValue)
    if (validated.problem !== undefined)
      return kafkaErrors.INVALID_CONFIG.withMessage(validated.problem)
    return validated.value
  })
}
