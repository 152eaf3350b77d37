/** Cluster feature levels (KIP-584), which gate the formats that may be written. */

import { type KafkaError, kafkaErrors } from '@naru/model'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'

export interface SupportedFeature {
  readonly name: string
  readonly min: number
  readonly max: number
}

/** Versions Naru's own formats. */
export const naruVersion = 'naru.version'
/** For Kafka's clients and tools. Nothing in Naru depends on it. */
const metadataVersion = 'metadata.version'
/** At level 2, clients that support it use the transaction protocol of KIP-890. */
const transactionVersion = 'transaction.version'

/** The `naru.version` level that introduced transactional batches, markers and their indexes. */
export const transactionsLevel = 3
const latestLevel = transactionsLevel

export const supportedFeatures: readonly SupportedFeature[] = [
  { name: metadataVersion, min: 7, max: 31 },
  { name: naruVersion, min: 1, max: latestLevel },
  { name: transactionVersion, min: 0, max: 2 },
]

/** The feature levels of a new cluster. */
export const initialLevels = [
  { name: metadataVersion, level: 29 },
  { name: naruVersion, level: latestLevel },
  { name: transactionVersion, level: 2 },
] as const

/** The initial levels, capped at those of the broker that forms the cluster. */
export function initialFeatureRecords(supported: readonly SupportedFeature[]) {
  return initialLevels.flatMap(({ name, level }) => {
    const max = supported.find((feature) => feature.name === name)?.max ?? 0
    return max === 0 ? [] : [{ type: 'feature', name, level: Math.min(level, max) } as const]
  })
}

export function validateTransactionsEnabled(image: MetadataImage): KafkaError | undefined {
  const level = image.features.get(naruVersion) ?? 0
  if (level >= transactionsLevel) return undefined
  return kafkaErrors.UNSUPPORTED_VERSION.withMessage(
    `Transactions require ${naruVersion} ${transactionsLevel}, but the cluster is at ${level}. Upgrade all brokers, then run: naru cluster upgrade`,
  )
}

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
