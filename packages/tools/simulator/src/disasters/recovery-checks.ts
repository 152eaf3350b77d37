/** What must hold once a history has recovered. */
import { max } from '@naru/base'
import { remoteLogIdOf, type TopicImage } from '@naru/metadata'
import { kafkaErrors, offsetsTopic } from '@naru/model'
import { apis } from '@naru/protocol'
import { endOffsetOf } from '@naru/records'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { fetchRequest } from '../replication/fetch-request.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import { consumed } from './clients.ts'
import type { History } from './history.ts'
import { requestLeader } from './leader-requests.ts'
import { entriesIn } from './stored-log.ts'
import { configsOf, isCompacted, permanentTopics, userTopics, versionOf } from './topic-changes.ts'
import type { World } from './world.ts'
import { type Entry, isSamePartition, missingEntries } from './writes.ts'

const retryBackoffMs = 50
const earliestTimestamp = -2n

/** Why the last history is not back in service. Only what was sent after `sinceMs` counts. */
export function* recoveryProblems(world: World, sinceMs: number): Generator<string> {
  const { current: history, audit } = world
  const { image } = history
  if (history.servingBrokers.length < history.nodes.length) return yield 'a broker has not started'
  if (world.topicChanges.isPending(history)) yield 'a change of a topic is pending'
  for (const name of permanentTopics.keys()) if (!image.topics.has(name)) yield `${name} is missing`
  const { transaction = -1, position = -1 } = world.clients.get(history)?.committedMs ?? {}
  if (transaction < sinceMs) yield 'no transaction ends'
  if (position < sinceMs) yield 'the group commits no position'
  const positions = image.topics.get(offsetsTopic)
  const [backup] = positions ? audit.logsOf({ topicId: positions.topicId, partition: 0 }) : []
  if (backup?.author !== history.index) yield 'no position is backed up'
  for (const topic of userTopics(image)) yield* topicProblems(world, topic, sinceMs)
  for (const { name, topicId } of audit.topics.values())
    if (!image.topicsById.has(topicId)) yield `the backup of the metadata still has ${name}`
}

function* topicProblems(world: World, topic: TopicImage, sinceMs: number): Generator<string> {
  const { image, writes } = world.current
  const { name, topicId, partitions } = topic
  const remoteLogId = remoteLogIdOf(image, topicId)
  const stored = world.audit.topics.get(topicId)
  const isCurrent =
    stored?.version === versionOf(configsOf(image, name)) &&
    stored.partitions === partitions.length &&
    stored.remoteLogId === (remoteLogId ?? null)
  if (!isCurrent) yield `the backup of the metadata is outdated for ${name}`
  const isUploaded = remoteLogId !== undefined || isCompacted(image, name)
  for (const state of partitions) {
    const subject = `${name}-${state.partition}`
    const write = writes.find((it) => it.sentMs >= sinceMs && isSamePartition(it.name, state))
    const log = logOf(world, state)
    if (write === undefined) yield `${subject} accepts no write`
    else if (isUploaded && (log?.endOffset ?? 0n) <= write.offset)
      yield `${subject} is uploaded to ${log?.endOffset}, expected > ${write.offset}`
    if (state.isr.length < state.replicas.length) yield `${subject} has the ISR ${state.isr}`
  }
}

/** The remote log or the backup that the last history uses for a partition. */
function logOf({ current, audit }: World, name: Omit<TopicIdPartition, 'topic'>) {
  const id = remoteLogIdOf(current.image, name.topicId) ?? name.topicId
  return audit.logsOf(name).find(({ logId }) => logId === id)
}

/** Rejects unless consumers read what the store has and what was acknowledged, and nothing else. */
export async function checkReads(world: World): Promise<void> {
  const checks = userTopics(world.current.image).flatMap(({ name: topic, topicId, partitions }) =>
    partitions.map(({ partition }) => checkPartition(world, { topic, topicId, partition })),
  )
  await Promise.all(checks)
}

async function checkPartition(world: World, name: TopicIdPartition): Promise<void> {
  const history = world.current
  const options = { isCompacted: isCompacted(history.image, name.topic) }
  const stored = logOf(world, name)?.entries ?? []
  const isReplaced = hasDivergedSinceDryRun(world, name.topicId)
  const acknowledged = history.writes.filter(
    (it) =>
      isSamePartition(it.name, name) &&
      // A backup drops aborted records, and so does compaction.
      !(it.isTransactional && options.isCompacted) &&
      !(isReplaced && it.history < history.index),
  )
  const read = await readPartition(history, name)
  if (read === undefined) return
  const subject = (entry: Entry | undefined) =>
    `offset ${entry?.offset} (${entry?.content}) of ${name.topic}-${name.partition} in history ${history.index}, which starts at ${read.startOffset} and has ${read.entries.find(({ offset }) => offset === entry?.offset)?.content}`
  const unwritten = read.entries.find(({ offset, key, content }) => {
    const write = world.writes.get(content)
    if (write === undefined || !isSamePartition(write.name, name)) return true
    return write.key !== key || (write.offset ?? offset) !== offset
  })
  checkInvariant(unwritten === undefined, 'what is read was written', () => subject(unwritten))
  checkContinuation(world, name, read.entries)
  // The audit checks how the start offset of a remote log advances.
  const startOffset = logOf(world, name)?.startOffset ?? 0n
  for (const [invariant, entries] of [
    ['consumers read what the store has', stored],
    ['consumers read what was acknowledged', acknowledged],
  ] as const) {
    const expected = (entries as readonly Entry[]).filter(({ offset }) => offset >= startOffset)
    const [lost] = missingEntries(expected, read.entries, options)
    checkInvariant(lost === undefined, invariant, () => subject(lost))
  }
}

/**
 * Whether a cluster that still ran has uploaded other records than the disks have, too late for the
 * dry run. The choice of the store applies to those too, and replaces their topic. The records of a
 * partition that the disks lack replace a compacted topic in the same way.
 */
function hasDivergedSinceDryRun({ current, audit }: World, topicId: string): boolean {
  const copied = current.writes.filter(
    ({ name, history }) => name.topicId === topicId && history < current.index,
  )
  const since = { author: current.index, sinceMs: current.storeChosenMs }
  const { name = '', partitions = [] } = current.image.topicsById.get(topicId) ?? {}
  const isAdded = (partition: number) =>
    copied.every((write) => write.name.partition !== partition) &&
    audit.uploadsSince({ topicId, partition }, since).length > 0
  if (isCompacted(current.image, name) && partitions.some((it) => isAdded(it.partition)))
    return true
  return copied.some(({ name, offset, content }) =>
    audit.uploadsSince(name, since).some((it) => it.offset === offset && it.content !== content),
  )
}

/** New records must begin neither below the end that a restore reported, nor below a position. */
function checkContinuation(world: World, name: TopicIdPartition, entries: readonly Entry[]): void {
  const { current: history } = world
  const { report, sinceMs = 0 } = history.restored ?? {}
  const first = entries.find(({ content }) => {
    const write = world.writes.get(content)
    return write?.history === history.index && write.sentMs >= sinceMs
  })
  // Undeclared snapshots serve clients before they are held.
  if (first === undefined || history === world.undeclared) return
  if (history.unloadedPartitions.some((it) => isSamePartition(it, name))) return
  const subject = `history ${history.index} wrote offset ${first.offset} of ${name.topic}-${name.partition}`
  const topic = report?.topics.find(({ topicId }) => topicId === name.topicId)
  const { isKept = true, endOffset = 0n } = topic?.partitions[name.partition] ?? {}
  checkInvariant(
    isKept || first.offset >= endOffset,
    'a partition continues at its reported end',
    () => `${subject}, expected >= ${endOffset}`,
  )
  const position = world.clients.get(history)?.initialPosition ?? -1n
  const isFromStore = report !== undefined && history.image.restore?.choice === 'store'
  checkInvariant(
    !isFromStore || !isSamePartition(name, consumed) || first.offset >= position,
    'a position from the store skips no new record',
    () => `${subject}, expected >= ${position}`,
  )
}

/** Reads as `read_uncommitted`. Resolves with undefined if the topic is deleted meanwhile. */
async function readPartition(history: History, name: TopicIdPartition) {
  const entries: Entry[] = []
  let startOffset = 0n
  for (let position = 0n; history.image.topicsById.has(name.topicId);) {
    const request = { ...fetchRequest(name, position, {}), maxWaitMs: 20 }
    const response = await requestLeader(history, name, apis.fetch, request)
    const result = response?.responses[0]?.partitions[0]
    if (result?.errorCode === kafkaErrors.NONE.code) {
      const bytes = result.records ?? Buffer.alloc(0)
      entries.push(...entriesIn(bytes).filter(({ offset }) => offset >= position))
      position = endOffsetOf(bytes) ?? position
      if (position >= result.highWatermark) return { entries, startOffset }
      continue
    }
    await history.clock.sleep(retryBackoffMs)
    startOffset = max(startOffset, await readStartOffset(history, name))
    position = max(position, startOffset)
  }
  return undefined
}

/** Resolves with -1 after a failure. */
async function readStartOffset(history: History, name: TopicIdPartition): Promise<bigint> {
  const query = {
    partitionIndex: name.partition,
    currentLeaderEpoch: -1,
    timestamp: earliestTimestamp,
  }
  const topics = [{ name: name.topic, partitions: [query] }]
  const request = { replicaId: -1, isolationLevel: 0, topics, timeoutMs: 500 }
  const response = await requestLeader(history, name, apis.listOffsets, request)
  return response?.topics[0]?.partitions[0]?.offset ?? -1n
}
