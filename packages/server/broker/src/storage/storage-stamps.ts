/**
 * Detects at startup that a directory of this broker was replaced with an older copy.
 *
 * A directory that was restored from a backup looks like one that survived a crash, but lacks
 * records that the broker has acknowledged. If its replicas became leaders, those records would be
 * lost. Each log directory, and the metadata log, therefore has a file with its storage stamp.
 * After writing to a directory, the broker raises the stamp on disk, and only then reports it to
 * the controller. An intact directory is thus never behind its reported stamp. The file also
 * records its own file id, which reveals a file-by-file copy whatever its stamp is.
 *
 * Invariant: the stamp of the metadata log only rises, and is durable before a log directory
 * receives the same stamp. A log directory with a higher stamp than the metadata log therefore
 * proves that the metadata log was restored.
 *
 * Example: an operator takes a snapshot of a volume at stamp 1000. The broker runs on and reports
 * stamp 1900. When it later starts on the snapshot, it finds 1000 on disk and 1900 in the cluster
 * metadata. It registers the directory as restored, and the replicas there must catch up before
 * they can lead. See docs/internals/RESTORED-STORAGE.md.
 */

import { SerialQueue } from '@naru/async'
import {
  assert,
  type Clock,
  type FileSystem,
  FileSystemError,
  type Logger,
  max,
  type Timer,
} from '@naru/base'
import type { LocalStamp, MetadataRuntime } from '@naru/consensus'
import type { LogDirectory } from '@naru/log'
import {
  firstReleaseLevel,
  type MetadataImage,
  type MetadataRecord,
  metadataStorageId,
  naruLevelOf,
  reportedStamp,
} from '@naru/metadata'
import { isError } from '@naru/model'
import type { BrokerConfig } from '../config/config.ts'
import { metadataLogName } from './directory-files.ts'
import { isDiskFailure } from './inspection.ts'
import { readStamp, type StoredStamp, writeStamp } from './stamp-file.ts'
import { StorageMove } from './storage-move.ts'

/**
 * The pause between two reports. Every report is a write to the cluster's metadata log, so the
 * pause grows with the number of brokers.
 */
const minIntervalMs = 1_000
const intervalMsPerBroker = 100
const reportTimeoutMs = 2_000

export interface StorageStampsOptions {
  readonly config: BrokerConfig
  readonly fileSystem: FileSystem
  readonly clock: Clock
  readonly logger: Logger
}

interface FoundStamps {
  readonly metadataLog: StoredStamp
  /** By the path of the log directory. */
  readonly found: ReadonlyMap<string, StoredStamp>
  readonly move: StorageMove
}

type Directory = Pick<LogDirectory, 'path' | 'start' | 'offline' | 'disk'>
type Metadata = Pick<MetadataRuntime, 'image' | 'submit' | 'membership'>

export class StorageStamps implements LocalStamp, AsyncDisposable {
  /** The stamp of the metadata log, which is raised first and is therefore the highest. */
  stamp: bigint
  /** Why the metadata log counts as restored. Undefined if it does not. */
  readonly restoredReason: string | undefined
  /** Whether the metadata log was copied after a clean stop, and so may merely have been moved. */
  readonly isCleanCopy: boolean
  readonly move: StorageMove
  readonly #options: StorageStampsOptions
  readonly #metadataId: string
  /** The stamp files as found at startup, by directory path. */
  readonly #found: ReadonlyMap<string, StoredStamp>
  /** The open log directories, by id. */
  readonly #directories = new Map<string, Directory>()
  readonly #restoredIds = new Set<string>()
  /** The storage ids that were written to since their stamp was raised. */
  readonly #written = new Set<string>()
  /** The writes to log directories that are in progress, by id. */
  readonly #writes = new Map<string, Promise<unknown>>()
  readonly #unreported = new Map<string, bigint>()
  #metadata: Metadata | undefined
  readonly #raises = new SerialQueue({ stopsOnFailure: true })
  #pause: Timer | undefined
  #isBusy = false
  /** Whether this process has written the stamp of the metadata log. */
  #isRaised = false

  private constructor(
    options: StorageStampsOptions,
    metadataDirectoryId: string,
    { metadataLog, found, move }: FoundStamps,
  ) {
    this.#options = options
    this.#metadataId = metadataStorageId(options.config.nodeId, metadataDirectoryId)
    this.#found = found
    this.stamp = metadataLog.stamp
    this.move = move
    const isBehind = this.stamp > 0n && found.values().some(({ stamp }) => stamp > this.stamp)
    this.restoredReason =
      this.#copyReason(metadataLog.isCopy && move.verdict !== 'moved') ??
      (isBehind ? 'it is older than a log directory' : undefined)
    const isSuspect = isBehind || options.config.get('naru.storage.restored')
    this.isCleanCopy = !isSuspect && ['undeclared', 'leftover'].includes(move.verdict)
  }

  /** Reads the stamp files of the locked directories. */
  static async open(
    options: StorageStampsOptions,
    metadataDirectoryId: string,
  ): Promise<StorageStamps> {
    const { config, fileSystem } = options
    const found = new Map<string, StoredStamp>()
    for (const path of config.logDirs) {
      try {
        found.set(path, await readStamp(fileSystem, path))
      } catch (error) {
        if (!isDiskFailure(error)) throw error
        found.set(path, { stamp: 0n, isCopy: true })
      }
    }
    const directory = metadataLogPath(config)
    const metadataLog = await readStamp(fileSystem, directory)
    const isDeclared = config.get('naru.storage.moved')
    const move = await StorageMove.open({ ...options, directory, isDeclared }, metadataLog)
    return new StorageStamps(options, metadataDirectoryId, { metadataLog, found, move })
  }

  /** The ids of the log directories that may lack acknowledged records. Empty once registered. */
  get restoredIds(): ReadonlySet<string> {
    return this.#restoredIds
  }

  /** Checks whether a recovered log directory is an older copy. `image` must be current. */
  onOpened(image: MetadataImage, directoryId: string, directory: Directory): void {
    this.#directories.set(directoryId, directory)
    const { config, logger } = this.#options
    const { path, start } = directory
    const found = this.#found.get(path)
    if (found === undefined || start.kind === 'new') return
    const reported = reportedStamp(image, config.nodeId, directoryId)
    const isOutdated = found.stamp < reported
    // A copy of a cleanly closed directory is complete unless the broker has run since, which
    // `isOutdated` detects. Any other copy may have been taken in the middle of writes.
    const copyReason = start.kind === 'clean' ? undefined : this.#copyReason(found.isCopy)
    const reason = isOutdated
      ? `its stamp is ${found.stamp}, but the cluster has seen stamp ${reported}`
      : copyReason
    if (reason === undefined) return
    this.#restoredIds.add(directoryId)
    const hint = 'Its replicas catch up before they can lead. See docs/guides/BACKUPS.md'
    logger.warn('log-directory-restored', { directory: path, reason, shutdown: start.kind, hint })
  }

  /**
   * Raises every stamp, once the controller has recorded which directories were restored. Doing so
   * earlier would erase the evidence, and after a crash the directories would pass as intact.
   */
  async onRegistered(metadata: Metadata): Promise<void> {
    this.#restoredIds.clear()
    this.#metadata = metadata
    this.#markAllWritten()
    await this.#raise(metadata)
    await Promise.all(this.#writes.values())
  }

  /** Called after each durable write to a log directory. */
  onWrite(directoryId: string): void {
    this.#written.add(directoryId)
    this.#maybeReport()
  }

  /** Called after records are applied, which were written to the metadata log before. */
  onMetadataRecords(records: readonly MetadataRecord[]): void {
    if (records.some(({ type }) => type === 'feature')) this.#markAllWritten()
    // If reports of stamps counted as writes, each report would cause another.
    if (records.every(({ type }) => type === 'change' || type === 'storageStamps')) return
    this.onWrite(this.#metadataId)
  }

  /** Reports the latest writes without the usual pause, while a controller is still reachable. */
  async flush(): Promise<void> {
    if (this.#metadata !== undefined) await this.#raise(this.#metadata)
    if (this.#metadata !== undefined) void this.#report(this.#metadata)
  }

  /**
   * Records a clean stop, once the metadata log is closed. A process that failed before it raised
   * the stamp records nothing, because it may have been started on an outdated copy.
   */
  async onClosed(): Promise<void> {
    if (this.#isRaised) await this.move.onCleanStop(this.stamp)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#metadata = undefined
    this.#pause?.cancel()
    await this.#raises.drain()
    await Promise.all(this.#writes.values())
  }

  #copyReason(isCopy: boolean): string | undefined {
    if (this.#options.config.get('naru.storage.restored')) return 'naru.storage.restored is set'
    return isCopy ? 'its files are copies' : undefined
  }

  #markAllWritten(): void {
    for (const id of [this.#metadataId, ...this.#directories.keys()]) this.#written.add(id)
  }

  /** Reports the first write after a pause at once, and later ones when the pause ends. */
  #maybeReport(): void {
    const metadata = this.#metadata
    if (this.#isBusy || metadata === undefined) return
    const { image } = metadata
    // A single node has no peer that could remember its stamps, or that has newer records.
    if (image.brokers.size + image.controllers.size < 2) return
    if (this.#written.size + this.#unreported.size === 0) return
    this.#isBusy = true
    void this.#raise(metadata)
      .then(() => this.#report(metadata))
      .then(() => {
        if (this.#metadata === undefined) return
        const intervalMs = Math.max(minIntervalMs, image.brokers.size * intervalMsPerBroker)
        this.#pause = this.#options.clock.setTimer(intervalMs, () => {
          this.#isBusy = false
          this.#maybeReport()
        })
      })
  }

  #raise({ image }: Metadata): Promise<void> {
    return this.#raises.run(() => this.#writeFiles(image))
  }

  /**
   * Writes a new stamp to the metadata log, and then to the log directories that were written to.
   * The stamp is based on the time rather than on a counter, because a restored broker has
   * forgotten its latest stamps and would use them again.
   */
  async #writeFiles(image: MetadataImage): Promise<void> {
    if (this.#written.size === 0) return
    const { config, clock } = this.#options
    const written = [...this.#directories].filter(
      ([id, { offline }]) => this.#written.has(id) && offline === undefined,
    )
    this.#written.clear()
    const reported = reportedStamp(image, config.nodeId, this.#metadataId)
    const stamp = max(max(this.stamp, reported) + 1n, BigInt(Math.floor(clock.now())))
    if (!(await this.#writeFile(this.#metadataId, metadataLogPath(config), stamp, image))) return
    this.stamp = stamp
    this.#isRaised = true
    for (const [id, { path, disk }] of written) {
      // The previous write to this disk is stalled. Retry next time, and go on with the others.
      if (this.#writes.has(id)) {
        this.#written.add(id)
        continue
      }
      const write = this.#writeFile(id, path, stamp, image).finally(() => this.#writes.delete(id))
      this.#writes.set(id, write)
      await disk.unlessStalled(write)
    }
  }

  /** Returns false if the disk has failed or is full. The log on that disk handles the fault. */
  async #writeFile(
    storageId: string,
    path: string,
    stamp: bigint,
    image: MetadataImage,
  ): Promise<boolean> {
    const { fileSystem, logger } = this.#options
    assert(
      storageId === this.#metadataId ? stamp > this.stamp : stamp <= this.stamp,
      () =>
        `Stamp ${stamp} of ${path} is out of order with stamp ${this.stamp} of the metadata log`,
    )
    try {
      const hasChecksum = naruLevelOf(image) >= firstReleaseLevel
      await writeStamp(fileSystem, path, stamp, { hasChecksum })
      this.#unreported.set(storageId, stamp)
      return true
    } catch (error) {
      if (!(error instanceof FileSystemError)) throw error
      logger.warn('storage-stamp-not-written', { directory: path, err: error })
      return false
    }
  }

  async #report(metadata: Metadata): Promise<void> {
    const { nodeId, role } = this.#options.config
    const brokerEpoch = role === 'controller' ? -1n : metadata.membership.brokerEpoch
    if (brokerEpoch === undefined || this.#unreported.size === 0) return
    const stamps = [...this.#unreported].map(([storageId, stamp]) => ({
      storageId,
      stamp,
    }))
    const report = { type: 'reportStorageGenerations', nodeId, brokerEpoch, stamps } as const
    if (isError(await metadata.submit(report, reportTimeoutMs))) return
    for (const { storageId, stamp } of stamps) {
      if (this.#unreported.get(storageId) === stamp) this.#unreported.delete(storageId)
    }
  }
}

function metadataLogPath({ metadataDir }: BrokerConfig): string {
  return `${metadataDir}/${metadataLogName}`
}
