/** What the leader of a tiered partition knows about its remote log. */
import { max, ObjectStoreError } from '@naru/base'
import { bytesFrom, LogDirectoryError } from '@naru/log'
import { copyQuotaKey } from '@naru/model'
import { manifestName, sizeOf } from '@naru/remote-log'
import { type LocalReplica, logStartOffsetOf } from '@naru/replicas'
import { RemoteLogError, type TieringError, toTieringError } from '../errors.ts'
import { LeaderRemoteLog } from '../leader/leader-remote-log.ts'
import type { Bucket } from '../ports.ts'
import type { RemoteQuota } from '../quotas/remote-quota.ts'

/** How long an upload may take after it is due. */
export const uploadGraceMs = 60_000

/** See "States" in docs/reference/TIERED-STORAGE.md. Only `ok` and `paused` are healthy. */
export const remoteLogStates = [
  'ok',
  'paused',
  'starting',
  'recovering',
  'lagging',
  'unavailable',
  'misconfigured',
  'conflict',
  'fenced',
  'diverged',
  'missing',
  'corrupt',
  'disk-error',
] as const

export type RemoteLogState = (typeof remoteLogStates)[number]

export interface Condition {
  /** Only a deletion is ever `blocked`. */
  readonly state: RemoteLogState | 'blocked'
  /** Empty if the state is `ok`. */
  readonly reason: string
}

/** An unknown number is -1. */
export interface RemoteLogStatus extends Condition {
  readonly localBytes: bigint
  readonly remoteBytes: bigint
  readonly logStartOffset: bigint
  readonly localStartOffset: bigint
  readonly uploadedEndOffset: bigint
  readonly logEndOffset: bigint
  readonly lagBytes: bigint
  /** An upper bound, counted from the leader's election at the earliest. */
  readonly lagMs: bigint
}

/** `replica` must be the leader of a tiered partition, according to the metadata. */
export async function remoteLogStatus(
  replica: LocalReplica,
  bucket: Pick<Bucket, 'failure'>,
  copyQuota?: Pick<RemoteQuota, 'isThrottling'>,
): Promise<RemoteLogStatus> {
  const { log } = replica
  const remoteLog = replica.remoteLog instanceof LeaderRemoteLog ? replica.remoteLog : undefined
  const manifest = remoteLog?.manifest
  const uploadedEndOffset = remoteLog?.uploadedEndOffset ?? -1n
  const ownEndOffset = manifest?.endOffset ?? -1n
  const lagBytes = await bytesAfter(replica, uploadedEndOffset)
  const tailBytes =
    uploadedEndOffset > ownEndOffset ? await bytesAfter(replica, ownEndOffset) : lagBytes
  const sharedBytes = lagBytes < 0n ? 0n : max(tailBytes - lagBytes, 0n)
  const { state, reason } = remoteLogCondition(replica, remoteLog, bucket)
  const isThrottled = state === 'lagging' && copyQuota?.isThrottling
  return {
    state,
    reason: isThrottled ? `${reason}. Uploads are throttled by ${copyQuotaKey}` : reason,
    localBytes: BigInt(log.sizeBytes),
    remoteBytes: manifest === undefined ? -1n : sizeOf(manifest.extents) + sharedBytes,
    logStartOffset: logStartOffsetOf(replica),
    localStartOffset: log.logStartOffset,
    uploadedEndOffset,
    logEndOffset: log.logEndOffset,
    lagMs: BigInt(Math.ceil(remoteLog?.uploadLagMs ?? -1)),
    lagBytes,
  }
}

/** The condition that `failure` causes. */
export function conditionOf(failure: TieringError | undefined): Condition {
  if (failure === undefined) return { state: 'ok', reason: '' }
  const reason = failure.message
  if (failure instanceof LogDirectoryError) return { state: 'disk-error', reason }
  return { state: failure.code.toLowerCase() as Lowercase<typeof failure.code>, reason }
}

function remoteLogCondition(
  replica: LocalReplica,
  remoteLog: LeaderRemoteLog | undefined,
  bucket: Pick<Bucket, 'failure'>,
): Condition {
  if (!replica.isOnline) return { state: 'disk-error', reason: 'The log directory is offline' }
  // An idle leader sends no request, so only the bucket's own check notices an outage.
  const failures = [
    remoteLog?.failure,
    remoteLog?.losses.failure,
    bucket.failure,
    remoteLog?.reader.failure,
  ]
  // An outage must not hide a loss.
  const failure =
    failures.find((error) => error !== undefined && !(error instanceof ObjectStoreError)) ??
    failures.find((error) => error !== undefined)
  if (remoteLog !== undefined && replica.leader === undefined) {
    const reason = 'The partition is offline until its uncleanly elected leader reads the manifest'
    return {
      state: 'recovering',
      reason: failure ? `${reason}. ${explain(replica, failure)}` : reason,
    }
  }
  if (failure !== undefined) return { ...conditionOf(failure), reason: explain(replica, failure) }
  if (remoteLog?.manifest === undefined)
    return { state: 'starting', reason: 'The leader has not read the manifest yet' }
  const { isCopyDisabled, uploadIntervalMs, hasCompactPolicy } = replica.config.tiering
  if (hasCompactPolicy) {
    const reason = `Topic ${replica.topic} inherits compact from its leader's log.cleanup.policy, but a tiered topic is never compacted. Set cleanup.policy=delete on the topic`
    return { state: 'misconfigured', reason }
  }
  if (isCopyDisabled) return { state: 'paused', reason: 'remote.log.copy.disable is true' }
  const lagMs = Math.ceil(remoteLog.uploadLagMs)
  if (lagMs <= uploadIntervalMs + uploadGraceMs) return conditionOf(undefined)
  const reason = `Records have waited for up to ${lagMs} ms, but naru.remote.upload.interval.ms is ${uploadIntervalMs}`
  return { state: 'lagging', reason }
}

function explain({ topic, partition }: LocalReplica, failure: TieringError): string {
  if (!(failure instanceof RemoteLogError)) return failure.message
  if (isUnusable(failure))
    return `${failure.message}. Put a current copy back, or disable and enable tiering, which gives up all remote records of the topic`
  if (failure.loss === undefined) return failure.message
  return `${failure.message}. Put a copy back and run naru storage verify, or run naru storage repair ${topic}:${partition}, which gives up only the lost records`
}

/** Whether the whole remote log is affected, so that a repair does not help. */
function isUnusable({ code, loss }: RemoteLogError): boolean {
  return code === 'DIVERGED' || loss?.name === manifestName
}

async function bytesAfter({ log }: LocalReplica, offset: bigint): Promise<bigint> {
  if (offset < 0n) return -1n
  if (offset >= log.logEndOffset) return 0n
  const bytes = await bytesFrom(log, offset).catch(toTieringError)
  return typeof bytes === 'number' ? BigInt(bytes) : -1n
}
