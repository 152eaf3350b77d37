import { mapConcurrently } from '@naru/async'
import { type MetadataRuntime, SessionError } from '@naru/consensus'
import {
  LogDirectory,
  OpenFiles,
  type RecoveryProgress,
  topicPartitionOfDirectory,
} from '@naru/log'
import { cordonedDirectories, naruVersion, validateFeatureLevels } from '@naru/metadata'
import { isAssignedLog, type TopicConfigs } from '@naru/replicas'
import type { BrokerContext } from './context.ts'
import { markCleanShutdown } from './membership.ts'
import type { BrokerStorage } from './storage/broker-storage.ts'
import type { StorageStamps } from './storage/storage-stamps.ts'
import { earlierFormat } from './storage/validation.ts'

/** Opens the log directories, keyed by id. `onFailed` is called if one fails after startup. */
export async function openLogDirectories(
  options: BrokerContext,
  components: {
    readonly metadata: MetadataRuntime
    readonly topicConfigs: TopicConfigs
    readonly storage: BrokerStorage
    readonly stamps: StorageStamps
    readonly disposables: AsyncDisposableStack
    readonly onRecovering: (progress: RecoveryProgress) => void
    readonly onFailed: (directory: LogDirectory) => void
  },
): Promise<ReadonlyMap<string, LogDirectory>> {
  const { config, logger, fileSystem, descriptors } = options
  const { metadata, topicConfigs, storage, stamps, disposables } = components
  const { onRecovering, onFailed } = components
  const { image } = metadata
  const { nodeId } = config
  // The registration checks this too, but recovery must not modify logs of a newer format.
  const unsupported = validateFeatureLevels(image, { nodeId, features: metadata.features })
  if (unsupported !== undefined) throw new SessionError(unsupported)
  // Commit 08019ac6 gives such metadata a level last of all, so it was stopped before it was ready.
  if (!image.features.has(naruVersion))
    throw earlierFormat(config.metadataDir, `its metadata has no ${naruVersion}`)
  const paths = await storage.claim(image)
  const directories = new Map<string, LogDirectory>()
  const handleFailure = (directory: LogDirectory, error: unknown) => {
    logger.error('log-directory-offline', { directory: directory.path, err: error })
    onFailed(directory)
    const offline = [...directories].filter(([, candidate]) => candidate.offline !== undefined)
    if (offline.length === directories.size) options.onFatal(error)
    else
      metadata.membership.directoriesFailed([...storage.offlineIds, ...offline.map(([id]) => id)])
  }
  // A stalled disk must neither pin the descriptors of the others, nor delay their clean shutdown.
  const maxOpenFiles = Math.max(1, Math.floor(descriptors.segments / paths.size))
  const closers: (() => Promise<void>)[] = []
  disposables.defer(async () => {
    await mapConcurrently(closers, Number.POSITIVE_INFINITY, (close) => close())
  })
  const openDirectory = options.testHooks?.openLogDirectory ?? LogDirectory.open
  const open = async (id: string, path: string) => {
    const otherDirectories = [...paths.keys()].filter((other) => other !== id)
    const openFiles = new OpenFiles(fileSystem, maxOpenFiles)
    const opened = new AsyncDisposableStack()
    closers.push(() => opened.disposeAsync())
    opened.defer(() => openFiles.closeAll())
    const directory: LogDirectory = await openDirectory({
      ...options,
      path,
      openFiles,
      reserve: options.diskReserves.get(path),
      disk: options.diskQueues.get(path),
      journal: journalSize(options),
      configOf: (name) => topicConfigs.of(topicPartitionOfDirectory(name)?.topic ?? ''),
      isAssigned: (name, topicId) =>
        isAssignedLog(image, { nodeId, name, topicId, otherDirectories }),
      onRecovering,
      onSync: (kind, durationMs) => {
        options.metrics.onSync(kind, durationMs)
        stamps.onWrite(id)
      },
      onOffline: (error) => handleFailure(directory, error),
    })
    opened.defer(async () => {
      await directory[Symbol.asyncDispose]()
      if (directory.offline === undefined) await markCleanShutdown(options, metadata, path)
      if (directory.logs.size === 0 && cordonedDirectories(image, nodeId).includes(id))
        await storage.markDrained(id, image.clusterId)
    })
    directories.set(id, directory)
    stamps.onOpened(image, id, directory)
  }
  for (const [id, path] of paths) await storage.attempt(path, () => open(id, path))
  if (storage.offlineIds.length > 0) metadata.membership.directoriesFailed(storage.offlineIds)
  return directories
}

function journalSize({ config, descriptors }: BrokerContext) {
  return {
    fileCount: 3,
    fileBytes: config.get('naru.journal.file.bytes'),
    maxFileBytes: config.get('naru.journal.file.max.bytes'),
    maxFileCount: descriptors.journalFiles,
  }
}
