import { join } from 'node:path/posix'
import { crc32 } from 'node:zlib'
import { ConnectError, type SourceBatch, sleep } from '@naru/connect-api'
import { compileNamePattern } from '@naru/patterns'
import { type DirectoryContext, type FileOffset, FileReader } from './file-reader.ts'
import { settledAgeMs } from './keys.ts'
import {
  type FileVersion,
  isSameVersion,
  type RemoteFile,
  type RemoteFiles,
} from './remote-files.ts'

interface TrackedFile {
  /** The latest offset that was yielded or stored. */
  offset: FileOffset | null
  isCommitted: boolean
  /** The version in the last listing, and since when it has been listed. */
  listed?: { readonly version: FileVersion; readonly since: number; isRead: boolean }
}

/** Reads the files of a directory that belong to this task, oldest first. */
export class DirectoryPoller {
  readonly #context: DirectoryContext
  readonly #remote: RemoteFiles
  readonly #files = new Map<string, TrackedFile>()

  constructor(context: DirectoryContext, remote: RemoteFiles) {
    this.#context = context
    this.#remote = remote
  }

  async *run(): AsyncGenerator<SourceBatch> {
    const { config, clock, signal, taskId, taskCount } = this.#context
    const pattern = compileNamePattern(config['input.file.pattern'])
    const accepts = (name: string) =>
      !/[/\p{Cc}]/u.test(name) && crc32(name) % taskCount === taskId && pattern.test(name)
    while (!signal.aborted) {
      const files = await this.#remote.list(config['input.path'], accepts)
      const listedAt = clock.monotonic()
      const names = new Set(files.map(({ name }) => name))
      for (const [name, { isCommitted }] of this.#files)
        if (isCommitted && !names.has(name)) this.#files.delete(name)
      files.sort((a, b) => a.modifiedAt - b.modifiedAt || (a.name < b.name ? -1 : 1))
      for (const file of files) {
        try {
          yield* this.#visit(file, listedAt)
        } catch (error) {
          if (!(await this.#hasVanished(file, error))) throw error
        }
      }
      await sleep(clock, config['empty.poll.wait.ms'], signal)
    }
  }

  async *#visit(file: RemoteFile, listedAt: number): AsyncGenerator<SourceBatch> {
    const { config } = this.#context
    const path = join(config['input.path'], file.name)
    const tracked = await this.#track(file.name, path)
    if (tracked.listed === undefined || !isSameVersion(tracked.listed.version, file))
      tracked.listed = { version: file, since: listedAt, isRead: false }
    const { offset, listed } = tracked

    if (isSameVersion(offset, file) && offset?.position === file.size) {
      if (tracked.isCommitted && (await this.#cleanUp(file, offset)))
        yield this.#advance(tracked, path, null)
      return
    }
    const ageMs = listedAt - listed.since
    const isSettled = ageMs >= settledAgeMs(config)
    const isDue = ageMs >= config['file.minimum.age.ms'] && (isSettled || !listed.isRead)
    if (config['file.tail'] ? listed.isRead : !isDue) return
    const reader = new FileReader(this.#context, this.#remote, path, file)
    for await (const batch of reader.read(offset, isSettled))
      yield { ...this.#advance(tracked, path, batch.offset), records: batch.records }
    listed.isRead = true
  }

  async #track(name: string, path: string): Promise<TrackedFile> {
    let tracked = this.#files.get(name)
    if (tracked === undefined) {
      const stored = await this.#context.offset({ path })
      tracked = { offset: (stored as FileOffset | undefined) ?? null, isCommitted: true }
      this.#files.set(name, tracked)
    }
    return tracked
  }

  #advance(tracked: TrackedFile, path: string, offset: FileOffset | null): SourceBatch {
    tracked.offset = offset
    tracked.isCommitted = false
    // The file can be removed only after a commit.
    if (offset?.position === offset?.size && this.#context.config['cleanup.policy'] !== 'none')
      this.#context.requestCommit()
    return {
      records: [],
      offsets: [{ partition: { path }, offset }],
      onCommit() {
        tracked.isCommitted = tracked.offset === offset
      },
    }
  }

  /** Moves or deletes a file whose records are committed. Returns whether it did. */
  async #cleanUp(file: RemoteFile, { skippedRecords }: FileOffset): Promise<boolean> {
    const { config } = this.#context
    const policy = config['cleanup.policy']
    const path = join(config['input.path'], file.name)
    const directory = config[skippedRecords > 0 ? 'error.path' : 'finished.path']
    if (policy === 'none' || (skippedRecords > 0 && directory === '')) return false
    // The listing may be old by now.
    if (!isSameVersion(await this.#remote.stat(path), file)) return false
    if (policy === 'delete' && skippedRecords === 0) await this.#remote.delete(path)
    else await this.#remote.rename(path, await this.#unusedPath(join(directory, file.name), file))
    return true
  }

  async #unusedPath(path: string, file: RemoteFile): Promise<string> {
    if ((await this.#remote.stat(path)) === undefined) return path
    return this.#unusedPath(`${path}.${file.modifiedAt}`, file)
  }

  /** Whether an error only means that the file was removed after the listing. */
  async #hasVanished({ name }: RemoteFile, error: unknown): Promise<boolean> {
    if (!(error instanceof ConnectError) || error.name !== 'ConnectError') return false
    const listed = await this.#remote.list(this.#context.config['input.path'], (n) => n === name)
    return listed.length === 0
  }
}
