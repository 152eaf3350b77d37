/**
 * Decides which entries of a log directory are its logs. Everything else is left untouched.
 *
 * A log needs a valid identity file (log-identity.ts), and a proof that it belongs here
 * ({@link Ownership}). A *quarantined* directory was renamed with a suffix such as `-delete` or
 * `-stray`.
 */

import { mapConcurrently } from '@naru/async'
import { type FileSystem, FileSystemError } from '@naru/base'
import { identityName } from '../file-names.ts'
import { basename, dirname, join } from '../paths.ts'
import { isPartitionDirectoryName, logNameOf } from './directory-names.ts'
import { listLogFiles, readIdentity } from './log-files.ts'
import type { LogIdentity } from './log-identity.ts'
import { isFuturePath, isQuarantined } from './quarantine.ts'

export interface PartitionDirectory {
  /** The name of the log, e.g. `orders-3`. */
  readonly name: string
  readonly path: string
  readonly identity: LogIdentity
  readonly fileNames: readonly string[]
}

/** The target of a move from another log directory. */
export interface FutureDirectory {
  /** The name of the log that is moving, e.g. `orders-3`. */
  readonly name: string
  readonly topicId: string
  readonly path: string
}

export interface PartitionListing {
  readonly partitions: readonly PartitionDirectory[]
  readonly futures: readonly FutureDirectory[]
  /** Ids of quarantined and future logs. */
  readonly quarantined: ReadonlySet<string>
  /** Directories of deleted logs. The caller removes them once no checkpoint names them. */
  readonly deleted: readonly string[]
  /** Entries that are named like partitions, but are not logs of this directory. */
  readonly ignored: readonly string[]
  /** Set when an entry could not be read for lack of permission. It may or may not be a log. */
  readonly accessError: FileSystemError | undefined
}

/** The sources that can prove ownership of a log. */
export interface Ownership {
  readonly isCheckpointed: (logId: string) => boolean
  /**
   * Whether the directory created the log in the run that has just crashed. The metadata may no
   * longer place such a log here, for example after a reassignment while the broker was down. The
   * log is then kept as stray, in case it is the last copy. If recovery ignored the log, it would
   * discard the journal entries that may be all that this disk has of its records.
   */
  readonly isNew: (identity: LogIdentity) => boolean
  readonly isAssigned: (name: string, topicId: string) => boolean
}

/** Errors that a foreign entry causes on a healthy disk. */
const foreignEntryCodes = ['ENOTDIR', 'EISDIR', 'ELOOP', 'EACCES']

/** Lists the partition directories of a log directory. Writes nothing. */
export async function listPartitions(
  fileSystem: FileSystem,
  path: string,
  ownership: Ownership,
): Promise<PartitionListing> {
  const candidates: PartitionDirectory[] = []
  const deleted: string[] = []
  const futures: FutureDirectory[] = []
  const quarantined = new Set<string>()
  let accessError: FileSystemError | undefined
  const entries = await fileSystem.list(path)
  const names = entries.filter(isPartitionDirectoryName)
  const suffixed = entries.filter((name) => isQuarantined(name) || isFuturePath(name))
  await mapConcurrently([...names, ...suffixed], 16, async (name) => {
    const directory = join(path, name)
    try {
      const identity = await readIdentity(fileSystem, directory)
      if (identity === undefined) return
      if (isQuarantined(name)) {
        quarantined.add(identity.logId)
        if (name.endsWith('-delete')) deleted.push(directory)
      } else if (isFuturePath(name)) {
        quarantined.add(identity.logId)
        futures.push({ name: identity.name ?? name, topicId: identity.topicId, path: directory })
      } else {
        const logName = logNameOf(name, identity)
        if (logName === undefined) return
        const fileNames = await listLogFiles(fileSystem, directory)
        candidates.push({ name: logName, path: directory, identity, fileNames })
      }
    } catch (error) {
      if (!isForeignEntry(error)) throw error
      if (error.code === 'EACCES') accessError = error
    }
  })
  const partitions = ownedLogs(candidates, ownership).sort((a, b) => (a.name < b.name ? -1 : 1))
  const owned = new Set(partitions.map((log) => basename(log.path)))
  return {
    partitions,
    futures,
    quarantined,
    deleted,
    ignored: names.filter((name) => !owned.has(name)),
    accessError,
  }
}

function ownedLogs(
  candidates: readonly PartitionDirectory[],
  { isCheckpointed, isNew, isAssigned }: Ownership,
): PartitionDirectory[] {
  const owned = candidates.filter(({ name, identity }) => {
    // Without a name in the identity, only cluster metadata distinguishes a log from its copy.
    if (identity.name === undefined) return isAssigned(name, identity.topicId)
    return isCheckpointed(identity.logId) || isNew(identity) || isAssigned(name, identity.topicId)
  })
  // A log has two possible directory names (directory-names.ts), and a restore by hand can leave
  // both. The one that the checkpoint lists is used.
  const unrivaled = new Set(withUniqueKey(owned, ({ name }) => name))
  const current = owned.filter((log) => unrivaled.has(log) || isCheckpointed(log.identity.logId))
  // Journal entries address a log by its id, so an ambiguous id cannot be recovered.
  return withUniqueKey(current, ({ identity }) => identity.logId)
}

function withUniqueKey<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
  return [...Map.groupBy(items, keyOf).values()].filter(({ length }) => length === 1).flat()
}

/**
 * Classifies the entry at the path of a new log. `nothing` includes leftovers of an interrupted
 * creation; `log` is a valid log that the directory does not own, such as a copy; `alias` is an
 * entry of another name, to which the file system resolves the path because it folds case.
 */
export async function classifyEntry(
  fileSystem: FileSystem,
  path: string,
): Promise<'nothing' | 'alias' | 'log' | 'unidentified'> {
  const entry = await fileSystem.lstat(path)
  if (entry === undefined) return 'nothing'
  // The listing decides, because the entry may have no identity. If `ORDERS-0` took over the empty
  // `orders-0` that a crash left, the next startup would ignore it as a copy.
  if (!(await fileSystem.list(dirname(path))).includes(basename(path))) return 'alias'
  try {
    if ((await readIdentity(fileSystem, path)) !== undefined) return 'log'
    if (entry.kind !== 'directory') return 'unidentified'
    const names = await fileSystem.list(path)
    const leftovers = [identityName, `${identityName}.tmp`]
    return names.every((name) => leftovers.includes(name)) ? 'nothing' : 'unidentified'
  } catch (error) {
    if (isForeignEntry(error)) return 'unidentified'
    throw error
  }
}

function isForeignEntry(error: unknown): error is FileSystemError {
  return error instanceof FileSystemError && foreignEntryCodes.includes(error.code)
}
