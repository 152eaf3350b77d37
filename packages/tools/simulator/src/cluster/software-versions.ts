/** Two software versions for rolling upgrades, defined by their supported feature levels. */
import { recoveryLevel, type SupportedFeature } from '@naru/metadata'

export interface SoftwareVersion {
  readonly features: readonly SupportedFeature[]
}

export const olderVersion: SoftwareVersion = {
  features: [
    { name: 'metadata.version', min: 7, max: 29 },
    { name: 'naru.version', min: 1, max: 1 },
  ],
}

export const newerVersion: SoftwareVersion = {
  features: [
    { name: 'metadata.version', min: 7, max: 31 },
    { name: 'naru.version', min: 1, max: recoveryLevel },
  ],
}
