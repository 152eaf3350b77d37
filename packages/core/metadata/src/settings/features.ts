/** Validates and applies feature level updates (KIP-584). */

import { kafkaErrors, type Result, upgradeTypes } from '@naru/model'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { firstReleaseLevel, naruVersion, shareVersion } from './feature-levels.ts'

export interface FeatureUpdate {
  readonly name: string
  readonly level: number
  readonly upgradeType: number
}

/** Applies the updates atomically. */
export function decideUpdateFeatures(
  image: MetadataImage,
  request: { readonly updates: readonly FeatureUpdate[]; readonly validateOnly: boolean },
  context: DecideContext,
): Decision<Result<object>> {
  const records: MetadataRecord[] = []
  const seen = new Set<string>()
  for (const update of request.updates) {
    const { name, level } = update
    if (seen.has(name)) {
      const message = `Duplicate feature ${name} in the request`
      return { records: [], response: kafkaErrors.INVALID_REQUEST.withMessage(message) }
    }
    seen.add(name)
    if (name === shareVersion.name && level === shareVersion.level) continue
    const reason =
      name === shareVersion.name
        ? `it is always ${shareVersion.level}`
        : (validateDirection(image, update) ??
          validateSupported(image, update, context) ??
          validateUnused(image, update))
    if (reason !== undefined) {
      const message = `Cannot set ${name} to ${level}: ${reason}`
      return { records: [], response: kafkaErrors.INVALID_UPDATE_VERSION.withMessage(message) }
    }
    if (level === (image.features.get(name) ?? 0)) continue
    records.push({ type: 'feature', name, level })
  }
  return { records: request.validateOnly ? [] : records, response: {} }
}

function validateDirection(image: MetadataImage, update: FeatureUpdate): string | undefined {
  const { name, level, upgradeType } = update
  const current = image.features.get(name) ?? 0
  if (!Object.values<number>(upgradeTypes).includes(upgradeType)) {
    return `the upgrade type must be 1, 2 or 3, got ${upgradeType}`
  }
  if (level < 0) return 'the level must be >= 0'
  if (level < current && upgradeType === upgradeTypes.upgrade) {
    return `the current level is ${current}, and lowering it requires a downgrade request`
  }
  if (level > current && upgradeType !== upgradeTypes.upgrade) {
    return `the current level is ${current}, and a downgrade cannot raise it`
  }
  return undefined
}

/** A broker of the baseline would delete the objects of a retained remote log at once. */
function validateUnused(image: MetadataImage, { name, level }: FeatureUpdate): string | undefined {
  if (name !== naruVersion || level >= firstReleaseLevel) return undefined
  const log = image.deletedRemoteLogs.values().find(({ retained }) => retained !== null)
  return (
    log &&
    `the store retains the deleted topic ${log.topic}. Wait until it expires, or run naru storage erase ${log.topic}`
  )
}

/** Checks all registered nodes, including fenced ones, which will read the log later. */
function validateSupported(
  image: MetadataImage,
  { name, level }: FeatureUpdate,
  { features }: DecideContext,
): string | undefined {
  const controllerRange = features.find((feature) => feature.name === name)
  if (controllerRange === undefined) return 'the controller does not support this feature'
  if (level < controllerRange.min || level > controllerRange.max) {
    return `the controller supports ${controllerRange.min} to ${controllerRange.max}`
  }
  const reasons = [...image.brokers.values(), ...image.controllers.values()].flatMap((node) => {
    const subject = `${image.brokers.has(node.nodeId) ? 'broker' : 'controller'} ${node.nodeId}`
    const range = node.features.find((feature) => feature.name === name)
    if (range === undefined) return `${subject} does not support this feature`
    const isSupported = level >= range.min && level <= range.max
    return isSupported ? [] : `${subject} supports ${range.min} to ${range.max}`
  })
  return reasons.length === 0 ? undefined : reasons.join(', ')
}
