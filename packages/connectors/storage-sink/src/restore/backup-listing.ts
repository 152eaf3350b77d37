/**
 * Finds the files that a storage sink has written, so that a source can restore their records. The
 * sink may still be running, and makes the files of one commit visible one by one. Reading only
 * some of them would skip records, so each partition's *commit log* (commit-log.ts) decides which
 * files may be read.
 */
import { basename, dirname } from 'node:path/posix'
import { ConnectError } from '@naru/connect-api'
import { type CommitProgress, readProgress } from '../commit-log.ts'
import { type CompanionName, companionNames, detachedDirectory } from '../companions.ts'
import { joinPath } from '../layout/layout.ts'
import type { FileSource, StoredFile } from './file-source.ts'

/** A file of values, and its companions. Any may be absent. */
export interface FileSet {
  /** The common start of the paths. */
  readonly base: string
  readonly firstOffset: bigint
  readonly files: Map<CompanionName | 'values', StoredFile>
}

export interface PartitionBackup {
  readonly topic: string
  readonly partition: number
  /** Ordered by first offset. A file that appears later starts after all of their records. */
  readonly fileSets: readonly FileSet[]
  /** A committed file that is not visible. It holds back the other files of its commit. */
  readonly missingPath?: string | undefined
}

export interface ListingOptions {
  readonly root: string
  /** Separates the parts of a file name. */
  readonly delimiter: string
  /** Selects the topic partitions, given as `TOPIC-PARTITION`. */
  accepts(key: string): boolean
  /** Receives each path that is not named as the sink's files are. */
  onForeignFile(path: string): void
}

/** Reads the commit logs first, so that every file which they call published is in the listing. */
export async function listBackup(
  source: FileSource,
  options: ListingOptions,
): Promise<PartitionBackup[]> {
  const logsBefore = await listLogs(source, options)
  const progress = new Map<string, CommitProgress | undefined>()
  for (const [directory, names] of logsBefore)
    progress.set(directory, await readProgress(source, directory, names))
  const partitions = await listFileSets(source, options)

  // A partition has several logs if its connector was renamed. The furthest one is current.
  const furthest = new Map<string, CommitProgress>()
  for (const [directory, names] of await listLogs(source, options)) {
    const key = basename(directory)
    const state = progress.get(directory)
    if (state?.nextOffset !== undefined) {
      if (state.nextOffset > (furthest.get(key)?.nextOffset ?? -1n)) furthest.set(key, state)
    } else if (state === undefined || `${names}` !== `${logsBefore.get(directory)}`) {
      // A commit may have been in flight, so the partition waits for the next listing.
      partitions.delete(key)
    }
  }
  return [...partitions].map(([key, backup]) => committedPart(backup, furthest.get(key)))
}

function committedPart(backup: PartitionBackup, progress?: CommitProgress): PartitionBackup {
  if (progress?.nextOffset === undefined) return backup
  const { nextOffset } = progress
  const pending = new Set(progress.pendingPaths)
  const filesOf = (set: FileSet) => [...set.files.values()].map(({ path }) => path)
  const listed = new Set(backup.fileSets.flatMap(filesOf))
  const missingPath = progress.pendingPaths.find((path) => !listed.has(path))
  const fileSets = backup.fileSets.filter(
    (set) =>
      set.firstOffset < nextOffset &&
      (missingPath === undefined || !filesOf(set).some((path) => pending.has(path))),
  )
  return { ...backup, fileSets, missingPath }
}

/** The names of the entries of each commit log, by its directory. */
async function listLogs(source: FileSource, { root, accepts }: ListingOptions) {
  const logs = new Map<string, string[]>()
  for await (const { path } of source.walk(joinPath(root, '_commits'))) {
    const directory = dirname(path)
    if (path.endsWith('.commit') && accepts(basename(directory)))
      logs.set(directory, [...(logs.get(directory) ?? []), basename(path)])
  }
  return logs
}

async function listFileSets(source: FileSource, options: ListingOptions) {
  const delimiter = RegExp.escape(options.delimiter)
  const pattern = new RegExp(
    String.raw`^(.*/)?([\w.-]+)${delimiter}(\d{1,9})${delimiter}(\d{1,20})(?=$|\.[^/]*$)`,
  )
  const found = new Map<string, { topic: string; partition: number; sets: Map<bigint, FileSet> }>()
  /** By the path that each would have beside its values. */
  const detached = new Map<string, StoredFile>()
  for await (const file of source.walk(options.root)) {
    const beside = file.path.replace(`${detachedDirectory}/`, '')
    if (beside !== file.path) detached.set(beside, file)
    if (/(^|\/)_commits\/|\/$/.test(file.path)) continue
    const [base, , topic = '', partition, offset = ''] = pattern.exec(file.path) ?? []
    if (base === undefined) options.onForeignFile(file.path)
    const key = `${topic}-${partition}`
    if (base === undefined || !options.accepts(key)) continue
    const entry = found.get(key) ?? { topic, partition: Number(partition), sets: new Map() }
    found.set(key, entry)
    addFile(entry.sets, { base, firstOffset: BigInt(offset), files: new Map() }, file)
  }
  const ordered = found.entries().map(([key, { topic, partition, sets }]) => {
    const fileSets = [...sets.values()].sort((a, b) => Number(a.firstOffset - b.firstOffset))
    for (const { base, files } of fileSets) {
      // One whose values were moved or deleted stays unused.
      const offsets = detached.get(`${base}.offsets.json.gz`)
      if (offsets !== undefined && !files.has('offsets')) files.set('offsets', offsets)
    }
    return [key, { topic, partition, fileSets }] as const
  })
  return new Map<string, PartitionBackup>(ordered)
}

function addFile(sets: Map<bigint, FileSet>, empty: FileSet, file: StoredFile): void {
  const set = sets.get(empty.firstOffset) ?? empty
  sets.set(set.firstOffset, set)
  const role =
    companionNames.find((name) => file.path.startsWith(`${empty.base}.${name}.`)) ?? 'values'
  if (set.base !== empty.base || set.files.has(role)) {
    const other = set.files.get(role) ?? set.files.values().next().value
    throw new ConnectError(`${other?.path} and ${file.path} start at the same offset`, {
      hint: 'Set topics.dir to the directory of one sink, or remove the duplicate.',
    })
  }
  set.files.set(role, file)
}
