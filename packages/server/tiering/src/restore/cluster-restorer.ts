/** `naru cluster restore`, on the broker that serves it. See docs/internals/CLUSTER-RESTORE.md. */
import { mapConcurrently } from '@naru/async'
import { ObjectStoreError, sleep } from '@naru/base'
import {
  type BackupTopic,
  type ClusterRestore,
  type Command,
  isRestoring,
  loadingPartitions,
  type MetadataBackup,
  recoveryEpochGap,
} from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { metadataKey, readSealed, storedMetadataCodec } from '../backup/stored-metadata.ts'
import { RemoteLogError, retryOnRace, toTieringError } from '../errors.ts'
import { markerKey, probeConditionalWrites, readMarker, writeMarker } from '../marker.ts'
import type { ClusterPorts } from '../ports.ts'
import { holdsPositions } from './clamp-positions.ts'
import { type RestoredTopic, type RestoreReport, reportCodec, reportKey } from './restore-report.ts'
import { retryingStore } from './retrying-store.ts'
import { supersededError, Takeover } from './takeover.ts'

const { INVALID_REQUEST, KAFKA_STORAGE_ERROR } = kafkaErrors
/** How long a call waits for the outcome. */
const maxWaitMs = 5_000
const pollIntervalMs = 100
const maxConcurrentCommands = 16

export interface RestoreStatus {
  /** Undefined while the restore is running. */
  readonly report: RestoreReport | undefined
  /** The partitions whose leaders have yet to obtain their records from the bucket. */
  readonly loadingPartitions: readonly string[]
}

/** Every step is idempotent, so a restore may be repeated, on any broker and at any time. */
export class ClusterRestorer {
  readonly #ports: ClusterPorts
  /** By whether it is a dry run. */
  readonly #runs = new Map<boolean, Promise<Result<RestoreReport>>>()

  constructor(ports: ClusterPorts) {
    const bucket = { store: retryingStore(ports), ownerEpoch: () => ports.bucket.ownerEpoch() }
    this.#ports = { ...ports, bucket }
  }

  /** Starts a run unless one is in progress, and waits a few seconds for it. */
  async restore(isDryRun: boolean): Promise<Result<RestoreStatus>> {
    const { clock, metadata } = this.#ports
    const run =
      this.#runs.get(isDryRun) ??
      this.#run(isDryRun)
        .catch(toKafkaError)
        .finally(() => this.#runs.delete(isDryRun))
    this.#runs.set(isDryRun, run)
    const waiting = new AbortController()
    const timeout = sleep(clock, maxWaitMs, waiting.signal).then(() => undefined)
    const report = await Promise.race([run, timeout]).finally(() => waiting.abort())
    if (isError(report)) return report
    return { report, loadingPartitions: report ? [] : loadingPartitions(metadata.image) }
  }

  async #run(isDryRun: boolean): Promise<Result<RestoreReport>> {
    const { metadata, bucket, clock, logger, signal } = this.#ports
    const { image } = metadata
    if (image.restore === undefined) {
      const planned = await this.#begin(isDryRun)
      if (isDryRun || isError(planned)) return planned
    }
    const restore = image.restore as ClusterRestore
    const written = await readSealed(bucket.store, reportKey(restore.ownerEpoch), reportCodec)
    // The store may have been replaced, and another takeover would fence this cluster's leaders.
    if (written === undefined && restore.phase === 'complete')
      return INVALID_REQUEST.withMessage(
        `The restore is complete, and the store has no report of it at ${bucket.store.location}/${reportKey(restore.ownerEpoch)}`,
      )
    if (isDryRun) return written ?? new Takeover(this.#ports, await this.#readMetadata()).run()
    await this.#takeMarker(restore)
    const report = written ?? (await this.#takeOver(restore))
    if (restore.phase === 'creating') {
      const error = await this.#createAll(report, (await this.#readMetadata()).backup)
      if (error !== undefined) return error
      logger.info('cluster-restored', { previousClusterId: report.previousClusterId })
    }
    while (isRestoring(image) && !signal.aborted) await sleep(clock, pollIntervalMs, signal)
    return signal.aborted ? kafkaErrors.BROKER_NOT_AVAILABLE : report
  }

  /** Writes nothing to the bucket. From here on, the metadata keeps backups from being written. */
  async #begin(isDryRun: boolean): Promise<Result<RestoreReport>> {
    const { metadata, bucket } = this.#ports
    const marker = await readMarker(bucket.store)
    if (marker === undefined || marker.clusterId === metadata.image.clusterId) {
      return INVALID_REQUEST.withMessage(
        `The store at ${bucket.store.location} belongs to no other cluster. Start a new cluster whose naru.remote.storage.url is that of the lost one`,
      )
    }
    const stored = await this.#readMetadata()
    const { leaderEpoch, nextProducerId, features } = stored.backup
    const ownerEpoch = marker.ownerEpoch + 1
    const begin = {
      type: 'beginRestore',
      ownerEpoch,
      leaderEpoch,
      nextProducerId,
      features,
    } as const
    const validated = await metadata.dryRun(begin)
    if (isError(validated)) return validated
    const survey = new Takeover(this.#ports, stored)
    const report = await survey.run()
    if (isDryRun) return report
    // A cluster that has taken only the marker has left no trace of its leader epochs.
    const untraced = Math.max(0, marker.ownerEpoch - stored.ownerEpoch) * recoveryEpochGap
    const highest = Math.min(survey.leaderEpoch + untraced, 2 ** 31 - 1)
    return (await this.#submit({ ...begin, leaderEpoch: highest })) ?? report
  }

  async #takeMarker({ ownerEpoch }: ClusterRestore): Promise<void> {
    const { metadata, bucket } = this.#ports
    const { store } = bucket
    const { clusterId } = metadata.image
    await retryOnRace(async () => {
      const marker = await readMarker(store)
      if (marker === undefined) throw missing(store.location, markerKey)
      if (marker.clusterId === clusterId) return
      if (marker.ownerEpoch >= ownerEpoch) throw supersededError()
      await probeConditionalWrites(store, marker)
      const { version } = marker
      if (!(await writeMarker(store, { ...marker, clusterId, ownerEpoch }, version)))
        throw new ObjectStoreError('CONFLICT', `Object ${store.location}/${markerKey} has changed`)
    })
  }

  /** The metadata goes first: the old cluster deletes only what its last backup does not need. */
  async #takeOver(restore: ClusterRestore): Promise<RestoreReport> {
    const { metadata, bucket } = this.#ports
    const { store } = bucket
    const { ownerEpoch } = restore
    const stored = await retryOnRace(async () => {
      const current = await this.#readMetadata()
      if (current.ownerEpoch > ownerEpoch) throw supersededError()
      if (current.ownerEpoch === ownerEpoch) return current
      // If this cluster is lost before its first backup, the next one must still skip its ids.
      const { nextProducerId } = metadata.image
      const backup = { ...current.backup, nextProducerId, leaderEpoch: restore.leaderEpoch }
      const taken = { ...current, ownerEpoch, index: 0n, generation: -1n, backup }
      await store.replace(metadataKey, storedMetadataCodec.encode(taken), current.version)
      return taken
    })
    // If another run has finished meanwhile, `stored` may have topics that were never restored.
    const finished = await readSealed(store, reportKey(ownerEpoch), reportCodec)
    if (finished !== undefined) return finished
    const report = await new Takeover(this.#ports, stored, restore).run()
    return retryOnRace(async () => {
      const written = await readSealed(store, reportKey(ownerEpoch), reportCodec)
      if (!written)
        await store.replace(reportKey(ownerEpoch), reportCodec.encode(report), undefined)
      return written ?? report
    })
  }

  async #createAll(report: RestoreReport, backup: MetadataBackup): Promise<KafkaError | undefined> {
    const { settings, deletedRemoteLogs, deletedTopicIds, topicDefaults } = backup
    const byId = new Map(backup.topics.map((topic) => [topic.topicId, topic]))
    const create = ({
      topicId,
      replicationFactor,
      partitions,
      source,
    }: RestoredTopic): Command[] => {
      const backedUp: BackupTopic | undefined = byId.get(topicId)
      // Another run has completed the restore, and the topic has been deleted since.
      if (backedUp === undefined) return []
      const topic = { ...backedUp, replicationFactor, partitions: partitions.length }
      return [{ type: 'restoreTopic', topic, topicDefaults, hasRecords: source !== 'none' }]
    }
    const stages: Command[][] = [
      settings.map((batch) => ({
        type: 'restoreSettings',
        settings: [batch],
        deletedRemoteLogs: [],
        deletedTopicIds: [],
      })),
      [{ type: 'restoreSettings', settings: [], deletedRemoteLogs, deletedTopicIds }],
      report.topics.filter(({ name }) => !holdsPositions(name)).flatMap(create),
      // A coordinator deletes the positions in topics that do not exist.
      report.topics.filter(({ name }) => holdsPositions(name)).flatMap(create),
      [{ type: 'finishRestore' }],
    ]
    for (const commands of stages) {
      let error: KafkaError | undefined
      await mapConcurrently(commands, maxConcurrentCommands, async (command) => {
        const rejection = error ?? (await this.#submit(command))
        error ??= rejection
      })
      if (error !== undefined) return error
    }
    return undefined
  }

  async #submit(command: Command): Promise<KafkaError | undefined> {
    const response = await this.#ports.metadata.submit(command)
    return isError(response) ? response : undefined
  }

  async #readMetadata() {
    const { store } = this.#ports.bucket
    const stored = await readSealed(store, metadataKey, storedMetadataCodec)
    if (stored === undefined) throw missing(store.location, metadataKey)
    return stored
  }
}

function missing(location: string, key: string): RemoteLogError {
  return new RemoteLogError('MISSING', `Object ${location}/${key} is missing`)
}

function toKafkaError(error: unknown): KafkaError {
  const { code, message } = toTieringError(error)
  if (code !== 'UNAVAILABLE' && code !== 'CONFLICT') return INVALID_REQUEST.withMessage(message)
  return KAFKA_STORAGE_ERROR.withMessage(`${message}. Run the restore again to continue it`)
}
