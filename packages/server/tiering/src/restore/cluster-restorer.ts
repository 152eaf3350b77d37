/**
 * Restores a cluster that has started on empty or outdated disks, using its object store.
 *
 * A *survey* first compares the store with the disks, and writes nothing. If the store has
 * something that outdated disks lack, an operator must make the choice of which side prevails. The
 * takeover then writes a higher owner epoch (marker.ts) into the store, which shuts out the old
 * cluster, and stores a report of what to restore. The cluster is held, and serves no records,
 * until that report is applied to the metadata. See docs/internals/CLUSTER-RESTORE.md.
 */
import { sleep } from '@naru/base'
import {
  type ClusterRestore,
  historyIdOf,
  isHeld,
  isRestoring,
  isUndecided,
  loadingPartitions,
} from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import {
  metadataKey,
  readMetadataBackup,
  readSealed,
  storedMetadataCodec,
} from '../backup/stored-metadata.ts'
import { missingError, retryOnRace, supersededError, toTieringError } from '../errors.ts'
import { isOwnMarker, markerKey, readMarker, takeMarker } from '../marker.ts'
import { missingMarkerError } from '../missing-marker.ts'
import type { ClusterPorts, RestorePorts } from '../ports.ts'
import { applyRestore } from './apply-restore.ts'
import { chooseMetadata } from './chosen-metadata.ts'
import { conflictOver } from './conflicts.ts'
import { type Conflict, type RestoreReport, reportCodec, reportKey } from './restore-report.ts'
import { retryingStore } from './retrying-store.ts'
import { takeOver } from './takeover.ts'

const { INVALID_REQUEST, KAFKA_STORAGE_ERROR } = kafkaErrors
/** How long a call waits for the outcome. */
const maxWaitMs = 5_000
const pollIntervalMs = 100

type Choice = ClusterRestore['choice']

export interface RestoreRequest {
  readonly isDryRun: boolean
  /** What prevails where the store is ahead of the disks. An empty cluster needs no choice. */
  readonly source?: 'disks' | 'store' | undefined
}

export interface RestoreStatus {
  /** Undefined while the restore is running. */
  readonly report: RestoreReport | undefined
  /** The partitions whose leaders have yet to obtain their records from the bucket. */
  readonly loadingPartitions: readonly string[]
  /** Whether the restore has ended. A dry run then reports what was done, rather than a plan. */
  readonly isComplete: boolean
}

/** Every step is idempotent, so a restore may be repeated, on any broker and at any time. */
export class ClusterRestorer {
  readonly #ports: RestorePorts
  /** By request. */
  readonly #runs = new Map<string, Promise<Result<RestoreReport>>>()

  constructor(ports: ClusterPorts) {
    this.#ports = { ...ports, store: retryingStore(ports) }
  }

  /** Starts a run unless one is in progress, and waits a few seconds for it. */
  async restore(request: RestoreRequest): Promise<Result<RestoreStatus>> {
    const { clock, metadata } = this.#ports
    const waiting = new AbortController()
    const timeout = sleep(clock, maxWaitMs, waiting.signal).then(() => undefined)
    const report = await Promise.race([this.run(request), timeout]).finally(() => waiting.abort())
    if (isError(report)) return report
    const { image } = metadata
    const isComplete = image.restore?.phase === 'complete'
    return { report, loadingPartitions: report ? [] : loadingPartitions(image), isComplete }
  }

  /** Resolves when the restore is complete, or needs an operator. */
  run(request: RestoreRequest): Promise<Result<RestoreReport>> {
    const key = `${request.isDryRun} ${request.source}`
    const run =
      this.#runs.get(key) ??
      this.#run(request)
        .catch(toKafkaError)
        .finally(() => this.#runs.delete(key))
    this.#runs.set(key, run)
    return run
  }

  async #run(request: RestoreRequest): Promise<Result<RestoreReport>> {
    const { metadata, store, clock, logger, signal } = this.#ports
    const { image } = metadata
    if (isUndecided(image)) {
      const planned = await this.#begin(request)
      if (request.isDryRun || isError(planned)) return planned
    }
    const restore = image.restore as ClusterRestore
    const historyId = historyIdOf(image)
    if (restore.phase === 'comparing') throw supersededError()
    if (restore.choice !== 'none' && restore.choice !== (request.source ?? restore.choice))
      return INVALID_REQUEST.withMessage(`The cluster is restored from its ${restore.choice}`)
    const written = await readSealed(store, reportKey(restore.ownerEpoch), reportCodec)
    // A finished restore has no report if the store was replaced since. The takeover must not run
    // again, because it would shut out this cluster's own leaders.
    if (written === undefined && !isHeld(image))
      return INVALID_REQUEST.withMessage(
        `The restore is complete, and the store has no report of it at ${store.location}/${reportKey(restore.ownerEpoch)}`,
      )
    if (request.isDryRun) return written ?? (await this.#survey(restore.choice)).report
    if (isRestoring(image)) await this.#takeMarker()
    const report = written ?? (await this.#takeOver(restore))
    if (isError(report)) return report
    if (isHeld(image)) {
      const { backup } = await chooseMetadata(this.#ports, restore.choice)
      const error = await applyRestore(this.#ports, { historyId, report, backup })
      if (error !== undefined) return error
      const { previousClusterId } = report
      logger.info('cluster-restored', { previousClusterId, choice: restore.choice })
    }
    const isCurrent = () => historyIdOf(image) === historyId && !signal.aborted
    while (isRestoring(image) && isCurrent()) await sleep(clock, pollIntervalMs, signal)
    if (signal.aborted) return kafkaErrors.BROKER_NOT_AVAILABLE
    if (!isCurrent()) throw supersededError()
    return report
  }

  /** Compares, and records the choice. Writes nothing to the bucket. */
  async #begin({ isDryRun, source }: RestoreRequest): Promise<Result<RestoreReport>> {
    const { metadata, store } = this.#ports
    const { image } = metadata
    const { restore, remoteStoreId } = image
    const historyId = historyIdOf(image)
    const marker = await readMarker(store)
    const backup = marker === undefined ? await readMetadataBackup(store) : undefined
    if (backup !== undefined) throw missingMarkerError(store, image, backup)
    if (restore === undefined && (!marker || marker.clusterId === image.clusterId)) {
      return INVALID_REQUEST.withMessage(
        `The cluster needs no restore: the store at ${store.location} is not ahead of it, and belongs to no other cluster. To restore a lost cluster, start an empty one with its naru.remote.storage.url`,
      )
    }
    if (!marker || (restore !== undefined && marker.storeId !== remoteStoreId))
      return INVALID_REQUEST.withMessage(
        `The store at ${store.location} must be store ${remoteStoreId}. Correct naru.remote.storage.url, or if the store is lost for good, see naru storage replace`,
      )
    if (restore === undefined && source === 'disks')
      return INVALID_REQUEST.withMessage('A new cluster can only be restored from the store')
    const begin = { type: 'beginRestore', historyId, storeId: marker.storeId } as const
    if (restore === undefined) {
      const { backup } = await chooseMetadata(this.#ports, 'store')
      const validated = await metadata.dryRun({ ...backup, ...begin, choice: 'store' })
      if (isError(validated)) return validated
    }
    const survey = await this.#survey(
      restore === undefined || source === 'store' ? 'store' : 'none',
    )
    const { report, stored } = survey
    if (restore !== undefined && marker.ownerEpoch > restore.ownerEpoch) {
      const owner =
        marker.clusterId === image.clusterId
          ? 'another copy of this cluster'
          : `cluster ${marker.clusterId}`
      const rival = `what ${owner} has not uploaded. It took the store over later, and stops serving records if it still runs`
      report.conflicts.push(conflictOver('disks', '', rival), conflictOver('store', '', rival))
    }
    if (restore === undefined || !isStoreAhead(report)) report.conflicts = []
    if (isDryRun) return report
    const choice = restore === undefined ? 'store' : isStoreAhead(report) ? source : 'none'
    if (choice === undefined) return undecided(report)
    const result = await metadata.submit({
      ...begin,
      choice,
      leaderEpoch: Math.max(survey.leaderEpoch, marker.ownerEpoch),
      nextProducerId: stored.backup.nextProducerId,
      features: choice === 'store' ? stored.backup.features : [],
    })
    return isError(result) ? result : report
  }

  /** Reports the outcome of choosing the store, and what either choice loses. */
  async #survey(choice: Choice) {
    const stored = await chooseMetadata(this.#ports, choice === 'disks' ? choice : 'store')
    const { report, leaderEpoch } = await takeOver(this.#ports, { stored, choice })
    report.conflicts.unshift(...stored.conflicts)
    return { stored, report, leaderEpoch }
  }

  async #takeMarker(): Promise<void> {
    const { store, metadata } = this.#ports
    await retryOnRace(async () => {
      const marker = await readMarker(store)
      if (marker === undefined) throw missingError(store, markerKey)
      if (!isOwnMarker(await takeMarker(store, marker, metadata.image), metadata.image))
        throw supersededError()
    })
  }

  /**
   * Takes over the backup of the metadata first. The old cluster erases a topic only after it has
   * backed up the deletion, which it then no longer can. That cluster may also have written since
   * the survey, so if no choice was needed then, the comparison is repeated here.
   */
  async #takeOver(writer: ClusterRestore): Promise<Result<RestoreReport>> {
    const { metadata, store } = this.#ports
    const { ownerEpoch, leaderEpoch, choice } = writer
    const stored = await retryOnRace(async () => {
      const current = await chooseMetadata(this.#ports, choice)
      if (current.ownerEpoch > ownerEpoch) throw supersededError()
      if (choice === 'none' && current.conflicts.length > 0) return current
      if (current.ownerEpoch === ownerEpoch) return current
      // If this cluster is lost before its first backup, the next restore must still skip the
      // producer ids and leader epochs that it has used.
      const { nextProducerId } = metadata.image
      const backup = { ...current.backup, nextProducerId, leaderEpoch }
      const taken = { ...current, ownerEpoch, index: 0n, stamp: -1n, backup }
      await store.replace(metadataKey, storedMetadataCodec.encode(taken), current.version)
      return taken
    })
    if (choice === 'none' && stored.conflicts.length > 0) return undecided(stored)
    // If another run has finished meanwhile, `stored` may have topics that were never restored.
    const finished = await readSealed(store, reportKey(ownerEpoch), reportCodec)
    if (finished !== undefined) return finished
    const { report: outcome } = await takeOver(this.#ports, { stored, choice, writer })
    if (choice === 'none' && isStoreAhead(outcome)) return undecided(outcome)
    const report = { ...outcome, conflicts: [] }
    return retryOnRace(async () => {
      const written = await readSealed(store, reportKey(ownerEpoch), reportCodec)
      if (!written)
        await store.replace(reportKey(ownerEpoch), reportCodec.encode(report), undefined)
      return written ?? report
    })
  }
}

function isStoreAhead({ conflicts }: Pick<RestoreReport, 'conflicts'>): boolean {
  return conflicts.some(({ lostBy }) => lostBy === 'disks')
}

function undecided({ conflicts }: Pick<RestoreReport, 'conflicts'>): KafkaError {
  const all = conflicts.filter(({ lostBy }) => lostBy === 'disks')
  const certain = all.filter(({ isUncertain }) => !isUncertain)
  const { topic, partition, description } = certain[0] ?? (all[0] as Conflict)
  const subject = `${topic || 'the cluster'}${partition < 0 ? '' : `:${partition}`}`
  const more = all.length > 1 ? `, and ${all.length - 1} more` : ''
  const choose = 'naru cluster restore --dry-run, and choose with --from store or --from disks'
  return INVALID_REQUEST.withMessage(
    certain.length > 0
      ? `The store is ahead of the disks (${subject}: ${description}${more}). If another cluster was restored from it, stop this one. Otherwise run ${choose}`
      : `Partitions without a leader cannot be compared with the store (${subject}${more}). Start their brokers. If those are lost, run ${choose}`,
  )
}

function toKafkaError(error: unknown): KafkaError {
  const { code, message } = toTieringError(error)
  if (code !== 'UNAVAILABLE' && code !== 'CONFLICT') return INVALID_REQUEST.withMessage(message)
  return KAFKA_STORAGE_ERROR.withMessage(`${message}. Run the restore again to continue it`)
}
