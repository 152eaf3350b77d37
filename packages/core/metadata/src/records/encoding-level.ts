import type { MetadataImage } from '../image.ts'
import { baselineLevel, naruLevelOf, naruVersion } from '../settings/feature-levels.ts'
import type { MetadataRecord } from './records.ts'

/**
 * The `naru.version` level at which to encode `records`. A batch that upgrades the level uses the
 * new one. The result is at least `baselineLevel`, the oldest that this build can write. The image
 * has a lower level while a node replays the start of an old log, and a snapshot may be taken then.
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
