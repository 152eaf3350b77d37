/**
 * The rules for changing `naru.mirror.state` and `naru.mirror.truncation`.
 *
 * A topic in the state `mirroring` is a read-only copy of a topic in a source cluster, with the
 * same offsets. A promotion (`promoting`) makes it an ordinary topic (`none`). A reversal
 * (`demoting`) makes an ordinary topic a copy. Its replicas must then drop the records that the
 * source lacks, at the offsets in `naru.mirror.truncation`. See docs/internals/MIRRORING.md.
 */
import {
  isInternalTopic,
  type KafkaError,
  kafkaErrors,
  type MirrorState,
  type MirrorTruncation,
  mirrorStateConfig,
  mirrorTruncationConfig,
  parseMirrorTruncations,
  type Result,
  resourceTypes,
} from '@naru/model'
import { configKey, type MetadataImage } from '../image.ts'
import type { RecordOf } from '../records/records.ts'
import { remoteStartOffsetOf } from './remote-start-offsets.ts'

type ConfigRecord = RecordOf<'config'>

/** `demoting` to `promoting` abandons a reversal. */
const nextStates: Record<MirrorState, readonly string[]> = {
  mirroring: ['promoting'],
  promoting: ['none'],
  none: ['demoting'],
  demoting: ['mirroring', 'promoting'],
}

/** The limit of a string in Kafka's protocol, in which configs are described. */
const maxValueLength = 32_767

export function mirrorStateOf(image: MetadataImage, topic: string): MirrorState {
  return (overrideOf(image, topic, mirrorStateConfig) ?? 'none') as MirrorState
}

/** Where the latest reversal of the topic has truncated a partition, if there was one. */
export function mirrorTruncationOf(
  image: MetadataImage,
  topic: string,
  partition: number,
): MirrorTruncation | undefined {
  return parseMirrorTruncations(overrideOf(image, topic, mirrorTruncationConfig) ?? '')[partition]
}

/**
 * The log of a mirror topic must be a copy of the source's, so the topic is either new or passes
 * through `demoting`. It cannot skip `promoting`, which discards the source's producer state.
 */
export function validateMirrorState(
  image: MetadataImage,
  topic: string,
  { name, value }: { readonly name: string; readonly value: string | null },
): KafkaError | undefined {
  const isNew = !image.topics.has(topic)
  if (name === mirrorTruncationConfig && isNew) return invalid(`A new topic cannot have ${name}`)
  if (name !== mirrorStateConfig) return undefined
  const current = mirrorStateOf(image, topic)
  const allowed = isInternalTopic(topic) ? [] : isNew ? ['mirroring'] : nextStates[current]
  const requested = value ?? 'none'
  if (requested === current || allowed.includes(requested)) return undefined
  return invalid(
    `Cannot change ${name} of topic ${topic} from ${current} to ${requested}; use naru mirror`,
  )
}

/** Whether `records` complete a reversal, which starts a new leader epoch in every partition. */
export function completesReversal(
  image: MetadataImage,
  topic: string,
  records: readonly ConfigRecord[],
): boolean {
  const state = records.find(({ name }) => name === mirrorStateConfig)?.value
  return state === 'mirroring' && mirrorStateOf(image, topic) === 'demoting'
}

/**
 * Validates a change of `naru.mirror.truncation`, which accompanies the completion of a reversal,
 * and adds the new leader epochs to it.
 */
export function resolveTruncations(
  image: MetadataImage,
  topic: string,
  records: readonly ConfigRecord[],
): Result<readonly ConfigRecord[]> {
  const partitions = image.topics.get(topic)?.partitions ?? []
  const change = records.find(({ name }) => name === mirrorTruncationConfig)
  const subject = `${mirrorTruncationConfig} of topic ${topic}`
  if (!completesReversal(image, topic, records)) {
    if (change === undefined || change.value === overrideOf(image, topic, change.name))
      return records
    if (change.value !== null) return invalid(`Cannot change ${subject}; use naru mirror reverse`)
    // The config is needed until every replica has truncated its log. That is certain for an
    // in-sync replica of a promoted topic, which has copied the later markers of the promotion.
    const isInSync = partitions.every(({ isr, replicas }) => isr.length === replicas.length)
    if (isInSync && mirrorStateOf(image, topic) === 'none') return records
    return invalid(`Cannot delete ${subject} until it is promoted and all replicas are in sync`)
  }
  const offsets = change?.value?.split(',') ?? []
  if (offsets.length !== partitions.length || !offsets.every((offset) => /^\d{1,16}$/.test(offset)))
    return invalid(`${subject} must list ${partitions.length} offsets; use naru mirror reverse`)
  const remoteLogId = image.remoteLogIds.get(image.topics.get(topic)?.topicId ?? '') ?? ''
  // A log start offset that still awaits the object store (`remote-start-offsets.ts`) would be
  // applied later, and would delete the records that are mirrored below it.
  const isBelowStart = (offset: string, partition: number) =>
    BigInt(offset) < remoteStartOffsetOf(image, { remoteLogId, partition })
  if (offsets.some(isBelowStart))
    return invalid(`Cannot truncate topic ${topic} below its start until its store is available`)
  const value = partitions.map(({ leaderEpoch }, i) => `${offsets[i]}:${leaderEpoch + 1}`).join()
  if (value.length > maxValueLength)
    return invalid(`${subject} must have <= ${maxValueLength} characters, got ${value.length}`)
  return records.map((record) => (record === change ? { ...record, value } : record))
}

function overrideOf(image: MetadataImage, topic: string, name: string): string | null {
  return image.configs.get(configKey(resourceTypes.topic, topic))?.get(name) ?? null
}

function invalid(message: string): KafkaError {
  return kafkaErrors.INVALID_CONFIG.withMessage(message)
}
