/**
 * A cluster that goes back in time starts a new history, like a timeline in PostgreSQL. The history
 * that it abandons may have issued any number of leader epochs and producer ids, which clients, the
 * store and other disks still hold, so the new one skips far ahead of both.
 * See docs/internals/decisions/0015-one-history.md.
 */
import { max } from '@naru/base'
import { firstLeaderEpochOf, historyOf, LEADER_EPOCHS_PER_HISTORY, type Result } from '@naru/model'
import { partitionChanges } from '../brokers/brokers.ts'
import type { DecideContext } from '../controller-settings.ts'
import type { Decision } from '../decision.ts'
import type { History, MetadataImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { hasBrokerWithStore } from '../settings/static-configs.ts'

/** The start of the last complete range of leader epochs in an int32. */
export const maxLeaderEpoch = firstLeaderEpochOf(historyOf(2 ** 31 - 1) - 1)
/** A history starts within this many epochs of its range. The rest is for its elections. */
const startEpochsPerRange = 0.75 * LEADER_EPOCHS_PER_HISTORY
/** The least that a history adds to the producer id. */
const producerIdGap = 10n ** 12n
/** The first history counts from 2026-01-01. */
const originMs = 1_767_225_600_000n
/** Keeps a clock that is set decades ahead from using up the leader epochs. */
const maxElapsedMs = 2 ** 29 * 1_000

export interface HistoryStart {
  readonly cause: History['cause']
  readonly nowMs: number
  /** Whether the caller knows of an object store. A dedicated controller has none of its own. */
  readonly hasRemoteStorage: boolean
  /** The highest leader epoch that is known to be in use outside the metadata. */
  readonly usedLeaderEpoch?: number
  /** The same for the producer id. */
  readonly usedProducerId?: bigint
}

/** Identifies the current history by its start time, in epoch milliseconds. The first one is 0. */
export function historyIdOf({ history }: MetadataImage): bigint {
  return history?.id ?? 0n
}

/** Lower producer ids may have had epochs and owners that the cluster has forgotten. */
export function firstProducerIdOf({ history, recovery }: MetadataImage): bigint {
  return history?.firstProducerId ?? recovery?.firstProducerId ?? 0n
}

/**
 * The time since `sinceMs`, or since the origin if that is 0. Each gap grows with it, so that a
 * second restore from the same copy also skips what the first one went on to use.
 */
export function elapsedMs(sinceMs: bigint, nowMs: number): number {
  return Math.min(Math.max(0, Math.floor(nowMs) - Number(max(sinceMs, originMs))), maxElapsedMs)
}

/** The records that start a history. The partitions enter it with their next change. */
export function startHistory(image: MetadataImage, start: HistoryStart): MetadataRecord[] {
  const { cause, nowMs, usedLeaderEpoch = 0, usedProducerId = 0n } = start
  const parentId = historyIdOf(image)
  const id = max(BigInt(Math.floor(nowMs)), parentId + 1n)
  const ageMs = elapsedMs(image.history?.id ?? image.recovery?.timestampMs ?? 0n, nowMs)
  const firstLeaderEpoch = Math.max(
    firstEpochAfter(highestLeaderEpoch(image), ageMs),
    firstEpochAfter(usedLeaderEpoch, 0),
  )
  const usedId = max(image.nextProducerId + BigInt(ageMs) * 1_000n, usedProducerId)
  const firstProducerId = usedId + producerIdGap
  const records: MetadataRecord[] = [
    { type: 'history', id, parentId, cause, firstLeaderEpoch, firstProducerId },
    { type: 'producerIds', nextProducerId: firstProducerId },
  ]
  const usesStore =
    start.hasRemoteStorage || hasBrokerWithStore(image) || image.remoteLogIds.size > 0
  if (image.remoteStoreId === undefined || !usesStore) return records
  // Rule H2: the store may hold what the abandoned history wrote at the offsets that come next.
  const { ownerEpoch = 0, leaderEpoch = 0 } = image.restore ?? {}
  const restore = { phase: 'comparing', choice: 'none', ownerEpoch, leaderEpoch } as const
  return [...records, { type: 'clusterRestore', ...restore }]
}

/**
 * Clients infer the history from the range that a leader epoch is in (`historyOf`). If a history
 * began at 1,999,999, its first election would look like another restore. So `usedEpoch` is rounded
 * up to the start of a range, and one whole range is skipped.
 *
 * Each second of `ageMs` then adds an epoch, leaving out the last quarter of every range. That term
 * must not be rounded: two restores from one copy would get the same epochs for different records.
 */
function firstEpochAfter(usedEpoch: number, ageMs: number): number {
  const seconds = Math.floor(ageMs / 1_000)
  const unusedRange = Math.ceil(usedEpoch / LEADER_EPOCHS_PER_HISTORY) + 1
  const range = unusedRange + Math.floor(seconds / startEpochsPerRange)
  return Math.min(firstLeaderEpochOf(range) + (seconds % startEpochsPerRange), maxLeaderEpoch)
}

/** Exceeds or equals every leader epoch that this metadata has issued. */
export function highestLeaderEpoch({ history, topics }: MetadataImage): number {
  let highest = history?.firstLeaderEpoch ?? 0
  for (const { partitions } of topics.values())
    for (const { leaderEpoch } of partitions) highest = Math.max(highest, leaderEpoch)
  return highest
}

/**
 * Starts a history unless `parentId` has a successor already, as after the reports of several
 * brokers. Then moves every partition into the current history, which ends its leader's epoch.
 */
export function decideStartHistory(
  image: MetadataImage,
  { cause, parentId }: Pick<History, 'cause' | 'parentId'>,
  context: DecideContext,
): Decision<Result<object>> {
  if (parentId !== historyIdOf(image)) return enterHistory(image, context)
  const isReport = cause === 'store-ahead'
  const { nowMs, settings } = context
  // Without the hold, the broker would repeat its report until the leader epochs are used up.
  const hasRemoteStorage = isReport || settings.hasRemoteStorage === true
  const records = startHistory(image, { cause, nowMs, hasRemoteStorage })
  return { records, response: {}, isPartial: true }
}

/** Gives the partitions that are still in an earlier history their first epoch in this one. */
export function enterHistory(image: MetadataImage, context: DecideContext): Decision<object> {
  const first = image.history?.firstLeaderEpoch ?? 0
  const changes = partitionChanges(image, { context }, ({ leaderEpoch }) =>
    leaderEpoch < first ? {} : undefined,
  )
  return { ...changes, response: {} }
}
