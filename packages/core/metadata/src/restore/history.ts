/**
 * Starts a new history when a cluster goes back in time, through a restore or a quorum recovery. A
 * history is comparable to a timeline in PostgreSQL.
 *
 * The restored metadata has forgotten the leader epochs and producer ids that were issued after the
 * backup, but clients, the object store and other disks still have them. If they were issued again,
 * different records would have the same epoch and offset, and a new producer's batches could be
 * dropped as duplicates. A new history therefore skips far ahead in both.
 *
 * Invariant: a history starts in a later range of a million leader epochs than every epoch that is
 * known to be in use, unless the int32 epochs are exhausted. Clients recognize a restore by that.
 *
 * Example: a backup has leader epochs up to 17, and the cluster reaches 25 before it is lost. It is
 * restored 600 seconds after `originMs`. 17 is rounded up to 1,000,000, one range is skipped, and
 * those seconds are added, so all partitions continue at epoch 2,000,600. A second restore from the
 * same backup, an hour later, knows nothing of the first, but starts at 2,004,200.
 *
 * See docs/internals/decisions/0015-one-history.md.
 */
import { assert, max } from '@naru/base'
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
/** A cluster's first history has no recorded start, so its age is counted from 2026-01-01. */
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
  /** The highest producer id that is known to be in use outside the metadata. */
  readonly usedProducerId?: bigint
}

/** Identifies the current history by its start time, in epoch milliseconds. The first one is 0. */
export function historyIdOf({ history }: MetadataImage): bigint {
  return history?.id ?? 0n
}

/**
 * The first producer id of the current history. The cluster may have forgotten who used a lower id,
 * and with which epoch.
 */
export function firstProducerIdOf({ history, recovery }: MetadataImage): bigint {
  return history?.firstProducerId ?? recovery?.firstProducerId ?? 0n
}

/**
 * The time since `sinceMs`, or since `originMs` if that is later. A history skips more epochs and
 * ids the more time has passed, so that a second restore from the same backup also skips those that
 * the first restore went on to use.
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
  const highestEpoch = highestLeaderEpoch(image)
  const firstLeaderEpoch = Math.max(
    firstEpochAfter(highestEpoch, ageMs),
    firstEpochAfter(usedLeaderEpoch, 0),
  )
  const knownEpoch = Math.max(highestEpoch, usedLeaderEpoch)
  assert(
    historyOf(firstLeaderEpoch) > historyOf(knownEpoch) || firstLeaderEpoch === maxLeaderEpoch,
    `A history must start in a later range than leader epoch ${knownEpoch}, got ${firstLeaderEpoch}`,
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
  // The object store may have records of the abandoned history at the offsets that come next. The
  // cluster is therefore held until it has compared itself with the store and taken it over (rule
  // H2).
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
 * Starts a successor of the history `parentId`. Several brokers may request that, and only the
 * first request starts one. Its decision is partial, so the controller evaluates the command again,
 * and that second pass moves the partitions into the new history.
 */
export function decideStartHistory(
  image: MetadataImage,
  { cause, parentId }: Pick<History, 'cause' | 'parentId'>,
  context: DecideContext,
): Decision<Result<object>> {
  if (parentId !== historyIdOf(image)) return enterHistory(image, context)
  const isReport = cause === 'store-ahead'
  const { nowMs, settings } = context
  // A broker that finds the store ahead of the cluster proves that there is a store. Unless the
  // cluster is held, that broker would report it again and again, and start a history each time.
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
