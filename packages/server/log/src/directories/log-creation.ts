/**
 * Creates the directories of logs. Each has an identity file (log-identity.ts), by which the broker
 * recognizes it as its own.
 */
import type { FileSystem } from '@naru/base'
import { replaceFile } from '../atomic-file.ts'
import type { DirectoryHealth } from '../directory-health.ts'
import { LogDirectoryError } from '../errors.ts'
import { identityName } from '../file-names.ts'
import type { LogDirectoryOptions } from '../log-directory-options.ts'
import type { LogOptions } from '../log-options.ts'
import { dirname, join } from '../paths.ts'
import { directoryNamesOf } from './directory-names.ts'
import { encodeIdentity, type LogIdentity } from './log-identity.ts'
import { classifyEntry, type FutureDirectory } from './partition-directories.ts'
import { quarantinePath } from './quarantine.ts'

/** A directory and its identity file take a block each. */
const emptyLogBytes = 8 << 10

export interface NewLog extends Pick<LogOptions, 'name' | 'flushMode' | 'config'> {
  readonly topicId: string
  readonly firstOffset: bigint
}

/** The state of a completely copied future log, from which it becomes an ordinary one. */
export type SealedLog = Omit<LogOptions, 'storage' | 'path'>

/** Creates an empty log on disk, durably, and returns its initial state. */
export async function createEmptyLog(
  options: LogDirectoryOptions,
  health: DirectoryHealth,
  { name, topicId, firstOffset, flushMode, config, runId }: NewLog & { readonly runId: string },
): Promise<Omit<LogOptions, 'storage'>> {
  if (options.reserve?.admit({ name, unwrittenBytes: 0 }, emptyLogBytes) === false) {
    const message = `Cannot create ${name}: log directory ${options.path} is full`
    throw new LogDirectoryError('LOG_DIRECTORY_FULL', options.path, message)
  }
  const path = await reserveDirectory(options, name).catch((error: unknown) => {
    throw health.handleFailure(error)
  })
  const logId = options.random.bytes(16)
  const identity = { topicId, logId: logId.toString('hex'), firstOffset, flushMode, name, runId }
  await health.guard(makeLogDirectory(options.fileSystem, path, identity))
  return {
    name,
    path,
    logId,
    flushMode,
    config,
    logStartOffset: firstOffset,
    cleanOffset: firstOffset,
    compactedOffset: firstOffset,
    end: { endOffset: firstOffset, segmentBaseOffset: firstOffset, position: 0 },
    segments: [],
    isCorrupt: false,
  }
}

/** Creates the directory of a future log, with its identity, durably. */
export async function createFutureDirectory(
  { fileSystem, path: parent, random }: LogDirectoryOptions,
  { name, topicId }: { name: string; topicId: string },
): Promise<FutureDirectory> {
  const unique = random.bytes(16).toString('hex')
  const path = quarantinePath(join(parent, name), { suffix: 'future', unique })
  const identity = { topicId, name, logId: unique, firstOffset: 0n, flushMode: 'ack' } as const
  await makeLogDirectory(fileSystem, path, identity)
  return { name, topicId, path }
}

/**
 * Returns the path for a new log. Frees every directory name of the log, so that a restart cannot
 * find two. Until the directory exists, the caller must hold back the creation and deletion of
 * logs whose names differ only in case.
 */
export async function reserveDirectory(
  options: LogDirectoryOptions,
  name: string,
): Promise<string> {
  let reserved: string | undefined
  for (const entry of directoryNamesOf(name)) {
    const path = join(options.path, entry)
    if (await vacate(options, name, path)) reserved ??= path
  }
  if (reserved !== undefined) return reserved
  const message = `Cannot create ${name}: entries of ${options.path} that differ only in case occupy ${directoryNamesOf(name).join(' and ')}. Move the last one away, then restart the broker.`
  throw new LogDirectoryError('LOG_UNIDENTIFIED', options.path, message)
}

/**
 * Frees `path` for the log `name`, or returns false if it leads to an entry of another name. A
 * valid log of another origin is renamed to `-stray`, as in Kafka. Anything else stays and causes
 * LOG_UNIDENTIFIED: it is either not ours, or acknowledged data that an empty log would hide.
 */
async function vacate(options: LogDirectoryOptions, name: string, path: string): Promise<boolean> {
  const { fileSystem, random, logger } = options
  const existing = await classifyEntry(fileSystem, path)
  if (existing === 'alias') return false
  if (existing === 'unidentified') {
    const message = `Cannot create ${name}: ${path} exists, but has no valid ${identityName}. Restore that file or move the entry away, then restart the broker.`
    throw new LogDirectoryError('LOG_UNIDENTIFIED', options.path, message)
  }
  if (existing === 'log') {
    const unique = random.bytes(16).toString('hex')
    const renamedTo = quarantinePath(path, { suffix: 'stray', unique })
    await fileSystem.rename(path, renamedTo)
    await fileSystem.syncDirectory(options.path)
    logger.error('stray-log', { log: path, renamedTo })
  }
  // A late read of a deleted `orders-0` may have cached a file of `ORDERS-0` under this path.
  await options.openFiles.evictDirectory(path)
  return true
}

/**
 * Creates the directory of a log with its identity, durably: journal entries refer to the identity
 * from the first append on.
 */
async function makeLogDirectory(
  fileSystem: FileSystem,
  path: string,
  identity: LogIdentity,
): Promise<void> {
  await fileSystem.makeDirectory(path)
  await replaceIdentity(fileSystem, path, identity)
  await fileSystem.syncDirectory(dirname(path))
}

/** Replaces the identity atomically and durably. */
export function replaceIdentity(
  fileSystem: FileSystem,
  path: string,
  identity: LogIdentity,
): Promise<void> {
  return replaceFile(fileSystem, join(path, identityName), encodeIdentity(identity))
}
