/** Decisions about the settings that groups have for themselves. */
import { checkedGroupConfig, kafkaErrors, resourceTypes } from '@naru/model'
import { type Refusal, refusal } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { type ConfigChange, changedSettings, givenValue } from './setting-changes.ts'

/** The group need not be there yet. */
export function decideGroupSettings(
  image: MetadataImage,
  { group, changes }: { readonly group: string; readonly changes: readonly ConfigChange[] },
): readonly MetadataRecord[] | Refusal {
  if (group === '') {
    return refusal(kafkaErrors.INVALID_REQUEST, 'Groups have no settings in common')
  }
  const resource = { resourceType: resourceTypes.group, resourceName: group }
  return changedSettings(image, resource, changes, (change) => {
    const given = givenValue(change)
    if (typeof given === 'object') return given
    const checked = checkedGroupConfig(change.name, given)
    return checked.problem === undefined
      ? checked.value
      : refusal(kafkaErrors.INVALID_CONFIG, checked.problem)
  })
}
