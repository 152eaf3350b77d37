/** Finds the topic that a restore reads, among the existing and the retained ones of a store. */
import { type Clock, type ObjectStore, pluralize, sleep } from '@naru/base'
import { type BackupTopic, isRetained, type MetadataBackup, type RetainedLog } from '@naru/metadata'
import { readSourceState, rejection, type SourceState } from './source-store.ts'

/** A cluster backs up a deletion within a few seconds. */
const backupTimeoutMs = 30_000
const pollIntervalMs = 500

export interface TopicSelector {
  readonly name: string
  /** Required if several topics in the store have had the name. */
  readonly topicId?: string | undefined
  /** The store's cluster has reported the topic as deleted, which its backup may not show yet. */
  readonly isDeleted?: boolean
}

export interface SourceTopic extends BackupTopic {
  /** Undefined for a topic that exists. */
  readonly deletedAtMs: number | undefined
  readonly startOffsets: RetainedLog['retained']['startOffsets']
}

/** Rejects unless exactly one topic matches. */
export async function selectTopic(
  source: ObjectStore,
  clock: Clock,
  { name, topicId, isDeleted = false }: TopicSelector,
): Promise<{ state: SourceState; topic: SourceTopic }> {
  const deadlineMs = clock.monotonic() + (isDeleted ? backupTimeoutMs : 0)
  for (;;) {
    const state = await readSourceState(source)
    const existing = isDeleted ? [] : existingTopics(state.backup, name)
    const matches = [...deletedTopics(state.backup, name), ...existing].filter(
      (it) => topicId === undefined || it.topicId === topicId,
    )
    if (matches.length > 1)
      throw rejection(
        `The store has ${matches.length} topics named ${name}. Choose one: ${matches.map((it) => formatChoice(it, clock.now())).join(', ')}`,
      )
    const [topic] = matches
    if (topic !== undefined) return { state, topic }
    if (clock.monotonic() >= deadlineMs) break
    await sleep(clock, pollIntervalMs)
  }
  const subject = topicId === undefined ? name : `${name} with id ${topicId}`
  throw rejection(
    isDeleted
      ? `The backup of the metadata at ${source.location} does not list the deleted topic ${subject}. Check naru storage status`
      : `The store at ${source.location} has no topic ${subject}`,
  )
}

function existingTopics(
  { topics, remoteStartOffsets }: MetadataBackup,
  name: string,
): SourceTopic[] {
  return topics
    .filter((topic) => topic.name === name)
    .map((topic) => {
      const startOffsets = remoteStartOffsets.filter((it) => it.remoteLogId === topic.remoteLogId)
      return { ...topic, startOffsets, deletedAtMs: undefined }
    })
}

function deletedTopics({ deletedRemoteLogs }: MetadataBackup, name: string): SourceTopic[] {
  return deletedRemoteLogs
    .filter(isRetained)
    .filter(({ topic }) => topic === name)
    .map(({ topicId, remoteLogId, retained }) => {
      const deletedAtMs = Number(retained.deletedAtMs)
      return { ...retained, name, topicId, remoteLogId, deletedAtMs }
    })
}

function formatChoice({ topicId, deletedAtMs }: SourceTopic, nowMs: number): string {
  if (deletedAtMs === undefined) return `--id ${topicId} (not deleted)`
  const seconds = Math.max(0, Math.round((nowMs - deletedAtMs) / 1_000))
  return `--id ${topicId} (deleted ${pluralize(seconds, 'second')} ago)`
}
