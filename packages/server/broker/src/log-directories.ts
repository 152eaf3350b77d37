import { mapConcurrently } from '@naru/async'
import type { MetadataRuntime } from '@naru/consensus'
import { LogDirectory, OpenFiles, type RecoveryProgress, topicPartitionOfLog } from '@naru/log'
import { cordonedDirectories } from '@naru/metadata'
import { isAssignedLog, type TopicConfigs } from '@naru/replicas'
import type { BrokerContext } from './context.ts'
import { markCleanShutdown } from './membership.ts'
import type { BrokerStorage } from './storage/broker-storage.ts'
import type { StorageStamps } from './storage/storage-stamps.ts'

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
      configOf: (name) => topicConfigs.of(topicPartitionOfLog(name)?.topic ?? ''),
      isAssigned: (name, topicId) =>
        isAssignedLog(image, { nodeId, name, topicId, otherDirectories }),
      onRecovering,
      onSync: (kind, durationMs) => {
        options.metrics.onSync(kind, durationMs)
        stamps.onWrite(id)
      },
      onTruncated: options.metrics.onTruncated,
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
