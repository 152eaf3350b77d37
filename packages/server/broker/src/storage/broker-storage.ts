import { type FileSystem, type Logger, type Random, randomId } from '@naru/base'
import { assertHardStateIntact, assertUnlocked, lockDirectory } from '@naru/consensus'
import { findMovedLogs, makeDurableDirectory, readFileIfPresent, replaceFile } from '@naru/log'
import type { MetadataImage } from '@naru/metadata'
import { ConfigError, publicClusterId } from '@naru/model'
import type { BrokerConfig } from '../config/config.ts'
import type { TestHooks } from '../test-hooks.ts'
import {
  formatManifest,
  formatMetaProperties,
  type ManifestEntry,
  manifestName,
  metadataLogName,
  metaPropertiesName,
} from './directory-files.ts'
import { type InspectedDirectory, inspectDirectories, isDiskFailure } from './inspection.ts'
import {
  DirectoryValidationError,
  type Expectations,
  isRetired,
  validateDirectories,
} from './validation.ts'

interface StorageOptions {
  readonly config: BrokerConfig
  readonly fileSystem: FileSystem
  readonly random: Random
  readonly logger: Logger
  readonly testHooks?: TestHooks
}

/** Rejects if the directories are unsafe to use, or in use. Writes nothing. */
export async function checkStorage({
  config,
  fileSystem,
}: Pick<StorageOptions, 'config' | 'fileSystem'>): Promise<InspectedDirectory[]> {
  const directories = await inspectDirectories(fileSystem, config)
  for (const { path } of directories) await assertUnlocked(fileSystem, path)
  const { metadataDir } = validateDirectories(directories, expectationsOf(config))
  if (!metadataDir.hasMetadataLog) validateNewNode(config)
  await assertHardStateIntact(fileSystem, `${config.metadataDir}/${metadataLogName}`)
  const [moved] = await findMovedLogs(fileSystem, config.logDirs)
  if (moved !== undefined) {
    throw new DirectoryValidationError(
      'DIRECTORY_MISSING',
      `${moved.from} was moved to ${moved.to}`,
      'Move it back: its latest records may be in the journal of the original log directory',
    )
  }
  return directories
}

/** The validated and locked directories of a broker. */
export class BrokerStorage implements AsyncDisposable {
  readonly #options: StorageOptions
  readonly #locks = new AsyncDisposableStack()
  readonly #lockedPaths = new Set<string>()
  readonly #failedPaths = new Set<string>()
  #entries: ManifestEntry[] = []
  #missing: readonly ManifestEntry[] = []
  #metadataPath = ''

  constructor(options: StorageOptions) {
    this.#options = options
  }

  /** Configured log directories that failed during startup. */
  get failedPaths(): string[] {
    return [...this.#failedPaths]
  }

  /** Ids of the log directories that are missing, or failed during startup. */
  get offlineIds(): string[] {
    const failed = this.#entries.filter(({ path }) => this.#failedPaths.has(path ?? ''))
    return [...this.#missing, ...failed].filter((dir) => dir.isLogDir).map(({ id }) => id)
  }

  /**
   * Locks the directories that {@link checkStorage} returned. Resolves to the id of the metadata
   * directory, and to the cluster that the directories belong to so far.
   */
  async lock(
    checked: readonly InspectedDirectory[],
  ): Promise<{ directoryId: string; clusterId: string | undefined }> {
    const { config, fileSystem, random } = this.#options
    const ordered = checked.toSorted((a, b) => Number(b.isMetadataDir) - Number(a.isMetadataDir))
    this.#metadataPath = (ordered[0] as InspectedDirectory).path
    // A blank directory may be the mount point of a missing disk, until `claim` rules that out.
    await this.#lockAll(ordered.filter(({ isMetadataDir, meta }) => isMetadataDir || meta))
    // Again, because another process may have used the directories before they were locked.
    const directories = await inspectDirectories(fileSystem, config)
    const {
      metadataDir: { path },
      metadataDirId,
      clusterId,
    } = validateDirectories(directories, expectationsOf(config))
    const directoryId = metadataDirId ?? randomId(random)
    if (metadataDirId === undefined)
      await this.#write(path, metaPropertiesName, formatMetaProperties(config.nodeId, directoryId))
    await makeDurableDirectory(fileSystem, `${path}/${metadataLogName}`)
    return { directoryId, clusterId }
  }

  /**
   * Validates the directories against the metadata log, and binds them to its cluster. Resolves to
   * the paths of the usable log directories, by id.
   */
  async claim(image: MetadataImage): Promise<Map<string, string>> {
    const { config, fileSystem, random, logger } = this.#options
    const { clusterId } = image
    const registration = image.brokers.get(config.nodeId)
    const inspected = await inspectDirectories(fileSystem, config)
    // A node that has lost all its disks is not bound by the registration of its predecessor.
    const matchesRegistration = inspected.some(
      ({ meta }) => meta?.directoryId === registration?.metadataDirectory,
    )
    const registeredIds = registration && matchesRegistration ? registration.directories : []
    const expected = { ...expectationsOf(config), clusterId, registeredIds }
    validateDirectories(inspected, expected)
    const { text: configuredId, where } = config.clusterId
    if (configuredId !== '' && configuredId !== publicClusterId(clusterId))
      logger.warn('cluster-id-ignored', { clusterId, configuredId, where })
    await this.#lockAll(inspected)
    const directories = await inspectDirectories(fileSystem, config)
    const { missing } = validateDirectories(directories, expected)
    this.#missing = missing.filter((entry) => !isRetired(entry, config, image))
    const entries: (ManifestEntry & { path: string })[] = []
    for (const { path, meta, isLogDir, isMetadataDir, error } of directories) {
      const id = meta?.directoryId ?? randomId(random)
      await this.attempt(path, async () => {
        if (error) throw error
        if (meta?.nodeId !== undefined && meta.clusterId !== undefined) return
        const text = formatMetaProperties(config.nodeId, id, clusterId)
        await this.#write(path, metaPropertiesName, text)
      })
      if (meta || !this.#failedPaths.has(path)) entries.push({ id, path, isLogDir, isMetadataDir })
    }
    this.#entries = entries
    const manifest = formatManifest(clusterId, [...entries, ...this.#missing], config.baseDir)
    for (const { path } of entries)
      await this.attempt(path, () => this.#write(path, manifestName, manifest))
    for (const { id, path } of this.#missing) {
      const hint = `The directory's replicas stay offline until it is restored, or naru.lost.directory.ids lists ${id}`
      logger.error('log-directory-missing', { directory: path, directoryId: id, hint })
    }
    const usable = entries.filter(({ path, isLogDir }) => isLogDir && !this.#failedPaths.has(path))
    return new Map(usable.map(({ id, path }) => [id, path]))
  }

  /**
   * Sets `isDrained`, which lets the next startup do without a closed, empty log directory. That
   * startup clears the flag.
   */
  async markDrained(id: string, clusterId: string): Promise<void> {
    this.#entries = this.#entries.map((entry) =>
      entry.id === id ? { ...entry, isDrained: true } : entry,
    )
    const { baseDir } = this.#options.config
    const manifest = formatManifest(clusterId, [...this.#entries, ...this.#missing], baseDir)
    await this.#write(this.#metadataPath, manifestName, manifest)
  }

  /**
   * Runs a startup step on a directory, unless an earlier one failed. A disk failure takes only
   * that directory offline (KIP-112), except for the metadata directory and the last log directory.
   */
  async attempt(path: string, step: () => Promise<void>): Promise<void> {
    if (this.#failedPaths.has(path)) return
    const { config, logger } = this.#options
    try {
      await step()
    } catch (error) {
      this.#failedPaths.add(path)
      const isLast = config.logDirs.every((dir) => this.#failedPaths.has(dir))
      if (!isDiskFailure(error) || isLast || path === this.#metadataPath) throw error
      logger.error('log-directory-offline', { directory: path, err: error })
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#locks.disposeAsync()
  }

  async #lockAll(directories: readonly InspectedDirectory[]): Promise<void> {
    const { fileSystem, testHooks } = this.#options
    const lock = testHooks?.lockDirectory ?? lockDirectory
    for (const { path, error } of directories) {
      if (this.#lockedPaths.has(path)) continue
      await this.attempt(path, async () => {
        if (error) throw error
        await makeDurableDirectory(fileSystem, path)
        this.#locks.use(await lock(path))
        this.#lockedPaths.add(path)
      })
    }
  }

  /** Skips unchanged files, which needs neither an fsync nor free space. */
  async #write(directory: string, name: string, text: string): Promise<void> {
    const { fileSystem } = this.#options
    const path = `${directory}/${name}`
    const stored = await readFileIfPresent(fileSystem, path)
    if (stored?.toString() !== text) await replaceFile(fileSystem, path, Buffer.from(text))
  }
}

/**
 * Kafka requires a quorum setting beside `process.roles`. Without one, as after a typo in its
 * variable, each node would silently form a cluster of its own. Ids 0 and 1 pass, because files for
 * a single broker use them and may omit the setting.
 */
function validateNewNode({ nodeId, role, isSet }: BrokerConfig): void {
  if (nodeId <= 1 || role !== 'combined' || !isSet('process.roles')) return
  if (isSet('controller.quorum.voters') || isSet('controller.quorum.bootstrap.servers')) return
  throw new ConfigError('NARU-CFG-003', {
    message: `Node ${nodeId} has process.roles but no controller.quorum.voters, so it would form a cluster of its own`,
    where: 'process.roles',
    hint: 'Set controller.quorum.voters. For a single broker, list only this node',
  })
}

function expectationsOf(config: BrokerConfig): Expectations {
  const { nodeId, quorum } = config
  return {
    nodeId,
    hasPeers:
      quorum.bootstrapServers.length > 0 || quorum.voters.some((voter) => voter.nodeId !== nodeId),
    lostIds: config.get('naru.lost.directory.ids'),
    configuredClusterId: config.clusterId,
  }
}
