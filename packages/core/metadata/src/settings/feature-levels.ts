/** Cluster feature levels (KIP-584), which gate the formats that may be written. */

export interface SupportedFeature {
  readonly name: string
  readonly min: number
  readonly max: number
}

/** The part of the metadata image that has the finalized levels. */
interface FeatureImage {
  readonly features: ReadonlyMap<string, number>
}

/** Versions Naru's own formats. */
export const naruVersion = 'naru.version'
/** A feature that only Kafka's clients and tools read. Nothing in Naru depends on it. */
const metadataVersion = 'metadata.version'
/** At level 2, clients that support it use the transaction protocol of KIP-890. */
const transactionVersion = 'transaction.version'

/** The oldest `naru.version` that this build runs at. */
export const baselineLevel = 14
/** The formats added between the baseline and commit 3ba5e85d3. Newer ones need level 16. */
export const firstReleaseLevel = 15
/** The newest `naru.version`. See "Changing a format" in CONTRIBUTING.md. */
export const latestLevel = firstReleaseLevel
/** The oldest version that this build upgrades from. That one still runs at the lower levels. */
export const baselineCommit = 'c88d74d8'

/**
 * Tells Kafka's clients and tools that share groups (level 1) and dead-letter topics (level 2) are
 * enabled. Both always are, so the level is not stored.
 */
export const shareVersion = { name: 'share.version', level: 2 } as const

/** The features that ApiVersions lists as supported by a broker that supports `features`. */
export function advertisedFeatures(features: readonly SupportedFeature[]): SupportedFeature[] {
  return [...features, { name: shareVersion.name, min: 0, max: shareVersion.level }]
}

/** The levels of the enabled features, including `share.version`. */
export function finalizedLevels({ features }: FeatureImage): [name: string, level: number][] {
  const enabled = [...features].filter(([, level]) => level > 0)
  return [...enabled, [shareVersion.name, shareVersion.level]]
}

export const supportedFeatures: readonly SupportedFeature[] = [
  { name: metadataVersion, min: 7, max: 31 },
  { name: naruVersion, min: baselineLevel, max: latestLevel },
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

/** The cluster's `naru.version`, or 0 if the metadata has none. */
export function naruLevelOf({ features }: FeatureImage): number {
  return features.get(naruVersion) ?? 0
}
