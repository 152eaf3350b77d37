/**
 * The topics that each queue reads. `retention.ms` must not delete the unfinished records of a
 * share group with `naru.share.defaults=queue`. With these lists, only the leaders of the listed
 * topics have to ask a share coordinator before they delete.
 *
 * A list is stored with the group's configs, and is therefore part of snapshots and backups. No
 * client can describe or set it. A queue without a list, as from an older version, may read any
 * topic.
 */
import { listOf, resourceTypes } from '@naru/model'
import { configKey, type MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { firstReleaseLevel, naruLevelOf } from './feature-levels.ts'

export interface QueueTopicsChange {
  readonly group: string
  /** Valid names of topics, which need not exist. */
  readonly added: readonly string[]
  readonly removed: readonly string[]
}

/** Marks an incomplete list: the queue also reads every topic in which it has state. */
export const anyTopic = '*'
export const shareDefaultsKey = 'naru.share.defaults'
export const queueTopicsKey = 'naru.share.topics'
/**
 * In characters. The lists must stay small, because every broker has them in memory, and the READ
 * permission is enough to create a queue.
 */
const maxListLength = 8_192
const maxListedTopics = 100
/**
 * A list may name this many topics that do not exist, because a worker can subscribe before its
 * topic is created. Beyond that they are dropped, so that deleted topics cannot fill the list.
 */
const maxMissingTopics = 16
const noQueues: ReadonlySet<string> = new Set()

/** The ids of the queues that list `topic`, which may be {@link anyTopic}. */
export function queuesOf(image: MetadataImage, topic: string): ReadonlySet<string> {
  return image.queuesByTopic.get(topic) ?? noQueues
}

/** Empty for a group that is not a queue. */
export function queueTopicsOf(image: MetadataImage, group: string): readonly string[] {
  const configs = queueConfigsOf(image, group)
  return configs === undefined ? [] : listOf(configs.get(queueTopicsKey) ?? anyTopic)
}

/** Returns no records for a group that is not a queue. A list that is full stays incomplete. */
export function queueTopicsRecords(
  image: MetadataImage,
  { group, added, removed }: QueueTopicsChange,
): MetadataRecord[] {
  const configs = queueConfigsOf(image, group)
  if (configs === undefined) return []
  const current = configs.get(queueTopicsKey)
  if (current === undefined && naruLevelOf(image) < firstReleaseLevel) return []
  const kept = new Set(queueTopicsOf(image, group)).difference(new Set(removed))
  const all = [...kept.union(new Set(added))]
  const existing = all.filter((name) => name === anyTopic || image.topics.has(name))
  const candidates = all.length - existing.length > maxMissingTopics ? existing : all
  const value = (fitsList(candidates) ? candidates : [...kept.add(anyTopic)]).sort().join()
  if (value === (current ?? anyTopic)) return []
  const resource = { resourceType: resourceTypes.group, resourceName: group }
  return [{ type: 'config', ...resource, name: queueTopicsKey, value }]
}

/** Updates `queuesByTopic` after a change of the group's configs. */
export function indexQueue(image: MetadataImage, group: string, previous: readonly string[]): void {
  const { queuesByTopic } = image
  for (const topic of previous) {
    const queues = queuesByTopic.get(topic)
    if (queues?.delete(group) && queues.size === 0) queuesByTopic.delete(topic)
  }
  for (const topic of queueTopicsOf(image, group))
    queuesByTopic.set(topic, (queuesByTopic.get(topic) ?? new Set<string>()).add(group))
}

function queueConfigsOf(image: MetadataImage, group: string) {
  const configs = image.configs.get(configKey(resourceTypes.group, group))
  return configs?.get(shareDefaultsKey) === 'queue' ? configs : undefined
}

function fitsList(topics: readonly string[]): boolean {
  return topics.length <= maxListedTopics && topics.join().length <= maxListLength
}
