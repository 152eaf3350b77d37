/**
 * Changes files atomically and durably, on behalf of processes that share no lock. Node has no
 * flock, and a lock would outlive a crash or stay with a stopped process.
 *
 * Each change is a rename that needs its own entry in the staging directory. A writer creates that
 * entry, removes those of other writers of the file, checks its condition, and then renames. Of two
 * writers, at least one sees the other's entry. So no rename can succeed between a check and the
 * rename that follows it, unless the latter fails. A writer that has lost its entry starts over.
 */
import { hash } from 'node:crypto'
import { basename, dirname } from 'node:path/posix'
import {
  backoffMs,
  type Clock,
  type FileSystem,
  FileSystemError,
  type Random,
  sleep,
} from '@naru/base'

export const stagingName = '.staging'

/** An older entry is taken to be left by a crash. Removing an entry is always safe. */
const maxEntryAgeMs = 600_000
/** `FILE_HASH-CREATED_MS-RANDOM.KIND`. The entry of a deletion is a directory. */
const entryName = /^([0-9a-f]{32})-(\d+)-[0-9a-f]{16}\.(write|delete)$/
/** A root that disappears during a request must not be created again. */
const belowRoot = { requiresParent: true }

export interface StagingOptions {
  /** An absolute path without a trailing slash. */
  readonly root: string
  readonly fileSystem: FileSystem
  readonly clock: Clock
  readonly random: Random
}

export class Staging {
  readonly #options: StagingOptions
  readonly #fileSystem: FileSystem
  readonly #directory: string

  constructor(options: StagingOptions) {
    this.#options = options
    this.#fileSystem = options.fileSystem
    this.#directory = `${options.root}/${stagingName}`
  }

  /** Creates or replaces a file, unless `check` rejects. */
  async write(
    path: string,
    parts: readonly Buffer[],
    { signal, check }: { signal: AbortSignal; check?: () => Promise<void> },
  ): Promise<void> {
    const fileSystem = this.#fileSystem
    await this.#change(path, 'write', signal, async (entry) => {
      const file = await fileSystem.open(entry, 'create')
      try {
        await file.write(parts, 0)
        await file.datasync()
      } finally {
        await file.close()
      }
      await this.#removeRivals(entry)
      await check?.()
      for (const directory of this.#ancestorsOf(path).slice(0, -1).reverse())
        await fileSystem.makeDirectory(directory, belowRoot)
      await fileSystem.rename(entry, path)
    })
    await this.#sync(this.#ancestorsOf(path))
  }

  /** Deletes the files that exist, and the directories that this leaves empty. */
  async delete(paths: readonly string[], signal: AbortSignal): Promise<void> {
    const fileSystem = this.#fileSystem
    for (const path of paths) {
      await this.#change(path, 'delete', signal, async (entry) => {
        if ((await unlessAbsent(fileSystem.stat(path)))?.isDirectory !== false) return
        await fileSystem.makeDirectory(entry, belowRoot)
        await this.#removeRivals(entry)
        await fileSystem.rename(path, `${entry}/file`)
      })
    }
    const ancestors = new Set(paths.flatMap((path) => this.#ancestorsOf(path)))
    const deepestFirst = [...ancestors].sort((a, b) => b.length - a.length)
    await this.#sync(deepestFirst)
    for (const directory of deepestFirst.slice(0, -1))
      await unlessAbsent(fileSystem.removeDirectoryIfEmpty(directory))
  }

  /** Repeats `attempt` while another process removes its entry, or a directory that it needs. */
  async #change(
    path: string,
    kind: 'write' | 'delete',
    signal: AbortSignal,
    attempt: (entry: string) => Promise<void>,
  ): Promise<void> {
    const { root, clock, random } = this.#options
    // Processes may mount the directory at different paths.
    const fileHash = hash('sha256', path.slice(root.length)).slice(0, 32)
    for (let failures = 0; ; failures++) {
      signal.throwIfAborted()
      const unique = `${Math.floor(clock.now())}-${random.bytes(8).toString('hex')}`
      const entry = `${this.#directory}/${fileHash}-${unique}.${kind}`
      await this.#fileSystem.makeDirectory(this.#directory, belowRoot)
      try {
        return await attempt(entry)
      } catch (error) {
        if (!(error instanceof FileSystemError && error.code === 'ENOENT')) throw error
      } finally {
        await this.#remove(entry)
      }
      await sleep(clock, backoffMs({ initialMs: 4, maxMs: 500, random }, failures), signal)
    }
  }

  async #removeRivals(entry: string): Promise<void> {
    const own = basename(entry)
    const oldestMs = this.#options.clock.now() - maxEntryAgeMs
    for (const name of await this.#fileSystem.list(this.#directory)) {
      const [, fileHash, createdMs] = entryName.exec(name) ?? []
      if (fileHash === undefined || name === own) continue
      if (own.startsWith(fileHash) || Number(createdMs) < oldestMs)
        await this.#remove(`${this.#directory}/${name}`)
    }
  }

  /** Afterwards, the entry's rename has either happened or will fail. */
  async #remove(entry: string): Promise<void> {
    if (entry.endsWith('.write')) return this.#fileSystem.remove(entry)
    await this.#fileSystem.remove(`${entry}/file`)
    await this.#fileSystem.removeDirectoryIfEmpty(entry)
  }

  /** Another process may have created a directory and not synced its parent yet. */
  async #sync(directories: readonly string[]): Promise<void> {
    for (const directory of directories)
      await unlessAbsent(this.#fileSystem.syncDirectory(directory))
  }

  /** From the parent of `path` up to the root. */
  #ancestorsOf(path: string): string[] {
    const parent = dirname(path)
    const isRoot = parent.length <= this.#options.root.length
    return isRoot ? [parent] : [parent, ...this.#ancestorsOf(parent)]
  }
}

/** Resolves with undefined if the path does not exist, or is not of the expected kind. */
export async function unlessAbsent<T>(operation: Promise<T>): Promise<T | undefined> {
  try {
    return await operation
  } catch (error) {
    const codes = ['ENOENT', 'ENOTDIR', 'EISDIR']
    if (error instanceof FileSystemError && codes.includes(error.code)) return undefined
    throw error
  }
}
