/** Cluster feature levels (KIP-584), which gate the formats that may be written. */
import type { MetadataImage } from '../image.ts'
import { type MetadataRecord, recordLevel } from '../records/records.ts'

export interface SupportedFeature {
  readonly name: string
  readonly min: number
  readonly max: number
}

/** Versions Naru's own formats. */
export const naruVersion = 'naru.version'
/** For Kafka's clients and tools. Nothing in Naru depends on it. */
const metadataVersion = 'metadata.version'

export const supportedFeatures: readonly SupportedFeature[] = [
  { name: metadataVersion, min: 7, max: 31 },
  { name: naruVersion, min: 1, max: recordLevel },
]

/** The feature levels of a new cluster. */
export const initialLevels = [
  { name: metadataVersion, level: 29 },
  { name: naruVersion, level: recordLevel },
] as const

/** The level at which to encode `records`. A batch that upgrades the level uses the new one. */
export function encodingLevel(image: MetadataImage, records: readonly MetadataRecord[]): number {
  let level = image.features.get(naruVersion) ?? 0
  for (const record of records) {
    if (record.type === 'feature' && record.name === naruVersion && record.level > level) {
      level = record.level
    }
  }
  return level
}
