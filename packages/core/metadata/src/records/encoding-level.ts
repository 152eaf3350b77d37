import type { MetadataImage } from '../image.ts'
import { baselineLevel, naruLevelOf, naruVersion } from '../settings/feature-levels.ts'
import type { MetadataRecord } from './records.ts'

/**
 * The level at which to encode `records`. A batch that upgrades the level uses the new one. An
 * image is below the baseline while a node replays the beginning of an upgraded cluster's log, and
 * the node may take a snapshot then.
 */
export function encodingLevel(image: MetadataImage, records: readonly MetadataRecord[]): number {
  let level = Math.max(naruLevelOf(image), baselineLevel)
  for (const record of records) {
    if (record.type === 'feature' && record.name === naruVersion && record.level > level) {
      level = record.level
    }
  }
  return level
}
