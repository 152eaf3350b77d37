import type { FileSystem } from '@naru/base'
import { replaceFile } from '../atomic-file.ts'
import type { DirectoryHealth } from '../directory-health.ts'
import { LogDirectoryError } from '../errors.ts'
import { identityName } from '../file-names.ts'
import type { LogDirectoryOptions } from '../log-directory-options.ts'
import type { LogOptions } from '../log-options.ts'
import { join } from '../paths.ts'
import { encodeIdentity, type LogIdentity } from './log-identity.ts'
import { classifyEntry, type FutureDirectory } from './partition-directories.ts'
import { quarantinePath } from './quarantine.ts'

/** A directory and its identity file take a block each. */
const emptyLogBytes = 8 << 10

export interface NewLog extends Pick<LogOptions, 'name' | 'flushMode' | 'config'> {
  readonly topicId: string
  readonly firstOffset: bigint
}

/** What a checkpoint needs to adopt the files of a complete copy. */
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
  await reserveName(options, name).catch((error: unknown) => {
    throw health.handleFailure(error)
  })
  const logId = options.random.bytes(16)
  const path = await health.guard(
    makeLogDirectory(options.fileSystem, options.path, {
      name,
      identity: { topicId, logId: logId.toString('hex'), firstOffset, flushMode, name, runId },
    }),
  )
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

/** Creates the directory of a future log, durably. Its identity proves whose it is. */
export async function createFutureDirectory(
  { fileSystem, path: parent, clock, random }: LogDirectoryOptions,
  { name, topicId }: { name: string; topicId: string },
): Promise<FutureDirectory> {
  const unique = random.bytes(16).toString('hex')
  const path = quarantinePath(join(parent, name), { suffix: 'future', nowMs: clock.now(), unique })
  const identity = { topicId, name, logId: unique, firstOffset: 0n, flushMode: 'ack' } as const
  await makeLogDirectory(fileSystem, parent, { name: path.slice(parent.length + 1), identity })
  return { name, topicId, path }
}

/**
 * Frees the name of a new log. A valid log of another origin is renamed to `-stray`, as in Kafka.
 * Anything else stays and causes LOG_UNIDENTIFIED: it is either not ours, or acknowledged data
 * that an empty log would hide.
 */
export async function reserveName(options: LogDirectoryOptions, name: string): Promise<void> {
  const { fileSystem, clock, random, logger } = options
  const path = join(options.path, name)
  const existing = await classifyEntry(fileSystem, path)
  if (existing === 'unidentified') {
    const message = `Cannot create ${name}: ${path} exists, but has no valid ${identityName}. Restore that file or move the entry away, then restart the broker.`
    throw new LogDirectoryError('LOG_UNIDENTIFIED', options.path, message)
  }
  if (existing === 'log') {
    const unique = random.bytes(16).toString('hex')
    const renamedTo = quarantinePath(path, { suffix: 'stray', nowMs: clock.now(), unique })
    await fileSystem.rename(path, renamedTo)
    logger.error('stray-log', { log: path, renamedTo })
  }
}

/**
 * Creates the directory of a log with its identity, durably: journal entries refer to the identity
 * from the first append on.
 */
async function makeLogDirectory(
  fileSystem: FileSystem,
  parent: string,
  { name, identity }: { name: string; identity: LogIdentity },
): Promise<string> {
  const path = join(parent, name)
  await fileSystem.makeDirectory(path)
  await replaceIdentity(fileSystem, path, identity)
  await fileSystem.syncDirectory(parent)
  return path
}

/** Replaces the identity atomically and durably. */
export function replaceIdentity(
  fileSystem: FileSystem,
  path: string,
  identity: LogIdentity,
): Promise<void> {
  return replaceFile(fileSystem, join(path, identityName), encodeIdentity(identity))
}
