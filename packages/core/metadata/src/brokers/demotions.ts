/**
 * Looks up demotions. The replicas of a demoted broker or log directory lead only if no replica
 * with a lower impairment can. See
 * docs/internals/decisions/0013-demote-brokers-that-cannot-serve.md.
 */
import {
  type BrokerDemotion,
  type Impairment,
  impairmentByReason,
  impairments,
  type NodeId,
  zeroTopicId,
} from '@naru/model'
import type { Demotion, MetadataImage } from '../image.ts'

/** The directory of a demotion that applies to all directories of its broker. */
export const wholeBroker = { directoryId: zeroTopicId, path: '' } as const

/** The demotions of a broker, as operators see them. */
export function demotionsOf(
  { demotions }: Pick<MetadataImage, 'demotions'>,
  nodeId: NodeId,
): BrokerDemotion[] {
  return (demotions.get(nodeId) ?? []).map(({ reason, path }) => ({ reason, directory: path }))
}

/** The worst impairment of a directory, including those of its whole broker. */
export function impairmentOf(
  { demotions }: Pick<MetadataImage, 'demotions'>,
  nodeId: NodeId,
  directoryId: string | undefined,
): Impairment {
  let worst: Impairment = impairments.none
  for (const demotion of demotions.get(nodeId) ?? []) {
    if (demotion.directoryId !== directoryId && demotion.directoryId !== zeroTopicId) continue
    const impairment = impairmentByReason[demotion.reason]
    if (impairment > worst) worst = impairment
  }
  return worst
}

/** The impairment of a node as a controller, which needs its network and its metadata directory. */
export function controllerImpairmentOf(image: MetadataImage, nodeId: NodeId): Impairment {
  return impairmentOf(image, nodeId, image.brokers.get(nodeId)?.metadataDirectory)
}

/** A broker has at most one demotion for each directory and reason. */
export function isSameDemotion(a: Demotion, b: Demotion): boolean {
  return a.directoryId === b.directoryId && a.reason === b.reason
}
