/** Decides which entries of a log directory are its logs. Everything else is left untouched. */
import { type FileSystem, FileSystemError } from '@naru/base'
import { identityName, topicPartitionOfDirectory } from '../file-names.ts'
import { forEachParallel } from '../parallel.ts'
import { join } from '../paths.ts'
import { isAside } from './aside.ts'
import { listLogFiles, readIdentity } from './log-files.ts'
import type { LogIdentity } from './log-identity.ts'

export interface PartitionFound {
  /** `orders-3`. */
  readonly name: string
  readonly path: string
  readonly identity: LogIdentity
  readonly fileNames: readonly string[]
}

export interface PartitionsListed {
  readonly found: readonly PartitionFound[]
  /** Ids of logs that were put aside. */
  readonly aside: ReadonlySet<string>
  /** Directories of deleted logs. The caller removes them once no checkpoint names them. */
  readonly deleted: readonly string[]
  /** Entries that are named like partitions, but are not logs of this directory. */
  readonly ignored: readonly string[]
  /** Set when an entry could not be read for lack of permission. It may or may not be a log. */
  readonly accessError: FileSystemError | undefined
}

/** The two sources that can vouch for a log. */
export interface Ownership {
  readonly isCheckpointed: (logId: string) => boolean
  readonly isAssigned: (name: string, topicId: string) => boolean
}

/** Errors that a foreign entry causes on a healthy disk. */
const foreignEntryCodes = ['ENOTDIR', 'EISDIR', 'ELOOP', 'EACCES']

/** Lists the partition directories of a log directory. Writes nothing. */
export async function listPartitions(
  fileSystem: FileSystem,
  path: string,
  ownership: Ownership,
): Promise<PartitionsListed> {
  const candidates: PartitionFound[] = []
  const deleted: string[] = []
  const aside = new Set<string>()
  let accessError: FileSystemError | undefined
  const entries = await fileSystem.list(path)
  const names = entries.filter((name) => topicPartitionOfDirectory(name) !== undefined)
  await forEachParallel([...names, ...entries.filter(isAside)], 16, async (name) => {
    const directory = join(path, name)
    try {
      const identity = await readIdentity(fileSystem, directory)
      if (identity === undefined) return
      if (isAside(name)) {
        aside.add(identity.logId)
        if (name.endsWith('-delete')) deleted.push(directory)
      } else {
        const fileNames = await listLogFiles(fileSystem, directory)
        candidates.push({ name, path: directory, identity, fileNames })
      }
    } catch (error) {
      if (!isForeignEntry(error)) throw error
      if (error.code === 'EACCES') accessError = error
    }
  })
  const found = ownedLogs(candidates, ownership).sort((a, b) => (a.name < b.name ? -1 : 1))
  const owned = new Set(found.map(({ name }) => name))
  return { found, aside, deleted, ignored: names.filter((name) => !owned.has(name)), accessError }
}

function ownedLogs(
  candidates: readonly PartitionFound[],
  { isCheckpointed, isAssigned }: Ownership,
): PartitionFound[] {
  const owned = candidates.filter(({ name, identity }) => {
    // Without a name in the identity, only the metadata can tell a log from its copy.
    if (identity.name === undefined) return isAssigned(name, identity.topicId)
    if (identity.name !== name) return false
    return isCheckpointed(identity.logId) || isAssigned(name, identity.topicId)
  })
  // Journal entries address a log by its id, so an ambiguous id cannot be recovered.
  const byLogId = Map.groupBy(owned, ({ identity }) => identity.logId)
  return owned.filter(({ identity }) => byLogId.get(identity.logId)?.length === 1)
}

/**
 * What occupies the path of a new log. `nothing` includes the remains of an interrupted creation;
 * `log` is a valid log that the directory does not own, such as a copy.
 */
export async function occupantOf(
  fileSystem: FileSystem,
  path: string,
): Promise<'nothing' | 'log' | 'unidentified'> {
  const entry = await fileSystem.lstat(path)
  if (entry === undefined) return 'nothing'
  try {
    if ((await readIdentity(fileSystem, path)) !== undefined) return 'log'
    if (entry.kind !== 'directory') return 'unidentified'
    const names = await fileSystem.list(path)
    const remains = [identityName, `${identityName}.tmp`]
    return names.every((name) => remains.includes(name)) ? 'nothing' : 'unidentified'
  } catch (error) {
    if (isForeignEntry(error)) return 'unidentified'
    throw error
  }
}

function isForeignEntry(error: unknown): error is FileSystemError {
  return error instanceof FileSystemError && foreignEntryCodes.includes(error.code)
}
