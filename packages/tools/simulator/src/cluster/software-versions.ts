/** Two software versions for rolling upgrades, defined by their supported feature levels. */
import { baselineLevel, latestLevel, type SupportedFeature } from '@naru/metadata'

export interface SoftwareVersion {
  readonly features: readonly SupportedFeature[]
}

/** A `naru.version` that no build has yet, so that there is always an upgrade to simulate. */
export const nextLevel = latestLevel + 1

export const olderVersion: SoftwareVersion = {
  features: [
    { name: 'metadata.version', min: 7, max: 29 },
    { name: 'naru.version', min: baselineLevel, max: baselineLevel },
  ],
}

export const newerVersion: SoftwareVersion = {
  features: [
    { name: 'metadata.version', min: 7, max: 31 },
    { name: 'naru.version', min: baselineLevel, max: nextLevel },
  ],
}
