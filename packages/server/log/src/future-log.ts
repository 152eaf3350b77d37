/**
 * The copy of a log that is moving to this log directory (KIP-113). It duplicates the files of the
 * source, so offsets, producer state and compaction progress carry over unchanged. Its contents
 * mean nothing until it is promoted: after a restart the copy starts over. See
 * docs/internals/JOURNAL.md.
 */
import { assert, type File, FileSystemError } from '@naru/base'
import { readFileIfPresent } from './atomic-file.ts'
import { replaceIdentity, type SealedLog } from './directories/log-creation.ts'
import type { DirectoryHealth } from './directory-health.ts'
import { LogDirectoryError } from './errors.ts'
import { identityName, isDerivedFile, isLogFile, segmentFileName } from './file-names.ts'
import type { Log } from './log.ts'
import type { LogDirectoryOptions } from './log-directory-options.ts'
import { readConsistently } from './log-reader.ts'
import { readableBytes, readableRange } from './log-view.ts'
import { join } from './paths.ts'
import type { Segment } from './segment.ts'

const chunkBytes = 1 << 20

export interface CopyControl {
  /** The copy rejects with the signal's reason. */
  readonly signal: AbortSignal
  /** Resolves with the number of segment bytes that may be copied now, from 1 to `maxBytes`. */
  acquire(maxBytes: number): Promise<number>
}

export class FutureLog {
  /** The name of the source, e.g. `orders-3`. */
  readonly name: string
  readonly topicId: string
  readonly path: string
  readonly #options: LogDirectoryOptions
  readonly #health: DirectoryHealth
  /** Bytes copied per segment. Truncation and compaction replace the segments that they change. */
  readonly #copiedBytes = new Map<Segment, number>()
  /** The version of each copied index, snapshot and epoch file. */
  readonly #copiedVersions = new Map<string, number>()

  constructor(
    directory: Pick<FutureLog, 'name' | 'topicId' | 'path'>,
    options: LogDirectoryOptions,
    health: DirectoryHealth,
  ) {
    this.name = directory.name
    this.topicId = directory.topicId
    this.path = directory.path
    this.#options = options
    this.#health = health
  }

  get sizeBytes(): number {
    return [...this.#copiedBytes.values()].reduce((sum, bytes) => sum + bytes, 0)
  }

  /** The offsets of `source` that remain to be copied. Estimated for a partly copied segment. */
  offsetLag(source: Log): bigint {
    let lag = source.logEndOffset - source.confirmedOffset
    for (const segment of source.segments) {
      const remaining = BigInt(this.#remainingOf(source, segment))
      if (remaining === 0n) continue
      const { baseOffset, endOffset, to } = readableRange(source, segment)
      lag += ((endOffset - baseOffset) * remaining + BigInt(to - 1)) / BigInt(to)
    }
    return lag
  }

  remainingBytes(source: Log): number {
    return source.segments.reduce((sum, segment) => sum + this.#remainingOf(source, segment), 0)
  }

  /**
   * Durably copies what changed in `source` since the last call. The source stays in use, so the
   * result may be inconsistent. Throws LOG_DIRECTORY_FULL rather than use the disk reserve.
   */
  async catchUp(source: Log, control: CopyControl): Promise<void> {
    control.signal.throwIfAborted()
    const segments = [...source.segments]
    const names = await readConsistently(source, () => source.storage.fileSystem.list(source.path))
    const derived = names?.filter(isDerivedFile) ?? []
    // The reserve takes a moment to notice freed space.
    const hasFreedSpace = await this.#removeStale(segments, derived)
    if (!hasFreedSpace) this.#assertSpace(this.remainingBytes(source))
    for (const segment of segments) await this.#copySegment(source, segment, control)
    for (const name of derived) await this.#copyDerived(source, name, control)
    await this.#write(this.#options.fileSystem.syncDirectory(this.path))
    control.signal.throwIfAborted()
  }

  /** Completes the copy. Must run within {@link LogDirectory.whileIdle} of the source. */
  async seal(source: Log, control: CopyControl): Promise<SealedLog> {
    const { name, topicId } = this
    const { flushMode, config, isCorrupt, logStartOffset, uniqueOffset, compactedOffset } = source
    const { writtenEnd: end, logId: movedFrom } = source
    const segments = source.segments.map((segment) => {
      return { baseOffset: segment.baseOffset, sizeBytes: readableBytes(source, segment) }
    })
    await this.catchUp(source, control)
    assert(
      end.endOffset === source.logEndOffset && this.remainingBytes(source) === 0,
      () => `Log ${name} changed while its copy was completed`,
    )
    const logId = this.#options.random.bytes(16)
    const identity = {
      topicId,
      name,
      flushMode,
      logId: logId.toString('hex'),
      firstOffset: segments[0]?.baseOffset ?? logStartOffset,
      movedFrom: movedFrom.toString('hex'),
    }
    await this.#write(replaceIdentity(this.#options.fileSystem, this.path, identity))
    const offsets = { logStartOffset, cleanOffset: uniqueOffset, compactedOffset, end }
    return { name, logId, movedFrom, flushMode, config, isCorrupt, segments, ...offsets }
  }

  #remainingOf(source: Log, segment: Segment): number {
    return Math.max(0, readableBytes(source, segment) - (this.#copiedBytes.get(segment) ?? 0))
  }

  /** Removes outdated files and those of an earlier process. Returns whether there were any. */
  async #removeStale(segments: readonly Segment[], derived: readonly string[]): Promise<boolean> {
    const { fileSystem } = this.#options
    const current = new Set<Segment | string>([...segments, ...derived])
    for (const copied of [this.#copiedBytes, this.#copiedVersions] as Map<
      Segment | string,
      number
    >[])
      for (const key of copied.keys()) if (!current.has(key)) copied.delete(key)
    const valid = new Set([
      identityName,
      ...this.#copiedVersions.keys(),
      ...[...this.#copiedBytes.keys()].map(fileNameOf),
    ])
    const names = await this.#write(fileSystem.list(this.path))
    const stale = names.filter((name) => isLogFile(name) && !valid.has(name))
    for (const name of stale) await this.#write(fileSystem.remove(join(this.path, name)))
    return stale.length > 0
  }

  /** Stops early if the segment leaves the log. The next pass then removes its file. */
  async #copySegment(source: Log, segment: Segment, control: CopyControl): Promise<void> {
    const to = readableBytes(source, segment)
    let position = this.#copiedBytes.get(segment)
    if (position !== undefined && position >= to) return
    const { fileSystem } = this.#options
    const path = join(this.path, fileNameOf(segment))
    await this.#writeFile(path, async (file) => {
      position ??= 0
      this.#copiedBytes.set(segment, position)
      for (let flushed = position; position < to;) {
        control.signal.throwIfAborted()
        const maxDirtyBytes = this.#options.disk?.background.flushBytes ?? chunkBytes
        const length = await control.acquire(Math.min(chunkBytes, maxDirtyBytes, to - position))
        const chunk = await readChunk(source, segment, { position, length })
        if (chunk === undefined) return
        await this.#writeChunk(file, chunk, position)
        position += length
        this.#copiedBytes.set(segment, position)
        if (position - flushed < maxDirtyBytes) continue
        await this.#flush(file)
        flushed = position
      }
    })
    // Retention dates records without timestamps by the modification time.
    const stat = await readConsistently(source, () => source.storage.fileSystem.stat(segment.path))
    if (stat !== undefined) await this.#write(fileSystem.setModifiedTime(path, stat.modifiedMs))
  }

  async #copyDerived(source: Log, name: string, control: CopyControl): Promise<void> {
    const { storage } = source
    // Taken before the read, so that a concurrent replacement is copied again.
    const version = storage.versionOf(source, name)
    if (this.#copiedVersions.get(name) === version) return
    control.signal.throwIfAborted()
    const content = await readConsistently(source, () =>
      readFileIfPresent(storage.fileSystem, join(source.path, name)),
    )
    const path = join(this.path, name)
    if (this.#copiedVersions.delete(name)) await this.#write(this.#options.fileSystem.remove(path))
    if (content === undefined) return
    await this.#writeFile(path, (file) => this.#writeChunk(file, content, 0))
    this.#copiedVersions.set(name, version)
  }

  async #writeFile(path: string, write: (file: File) => Promise<void>): Promise<void> {
    const file = await this.#write(this.#options.fileSystem.open(path, 'write'))
    try {
      await write(file)
      await this.#flush(file)
    } finally {
      await this.#write(file.close())
    }
  }

  async #flush(file: File): Promise<void> {
    const { clock, onSync } = this.#options
    const startMs = clock.monotonic()
    await this.#write(file.datasync({ isBackground: true }))
    onSync?.('segment', clock.monotonic() - startMs)
  }

  async #writeChunk(file: File, chunk: Buffer, position: number): Promise<void> {
    const { reserve } = this.#options
    const release = reserve === undefined ? () => {} : reserve.claim(chunk.length)
    if (release === undefined) throw directoryFull(this.#options.path, this.name)
    await this.#write(file.write([chunk], position)).finally(release)
  }

  #assertSpace(bytes: number): void {
    const { reserve, path } = this.#options
    if (bytes > (reserve?.availableBytes ?? bytes)) throw directoryFull(path, this.name)
  }

  #write<T>(operation: Promise<T>): Promise<T> {
    return guardCopy(operation, { name: this.name, path: this.#options.path }, this.#health)
  }
}

/** A lack of space fails only the copy. Any other error takes the directory `path` offline. */
export async function guardCopy<T>(
  operation: Promise<T>,
  { name, path }: { name: string; path: string },
  health: DirectoryHealth,
): Promise<T> {
  try {
    return await operation
  } catch (error) {
    if (error instanceof FileSystemError && error.isOutOfSpace) throw directoryFull(path, name)
    throw health.handleFailure(error)
  }
}

export function directoryFull(path: string, name: string): LogDirectoryError {
  const message = `Cannot move ${name}: log directory ${path} has too little free space`
  return new LogDirectoryError('LOG_DIRECTORY_FULL', path, message)
}

/** Undefined if the segment no longer belongs to the log, or the log is being truncated. */
function readChunk(
  source: Log,
  segment: Segment,
  { position, length }: { position: number; length: number },
): Promise<Buffer | undefined> {
  return readConsistently(source, async () => {
    if (!source.segments.includes(segment)) return undefined
    const chunk = Buffer.allocUnsafe(length)
    const lease = await source.storage.openSegment(segment, { create: false })
    const bytes = await lease.file.read(chunk, position).finally(() => lease.release())
    if (bytes === length) return chunk
    const message = `Segment ${segment.path} must have ${position + length} bytes, got ${position + bytes}`
    throw new LogDirectoryError('LOG_UNREADABLE', source.path, message)
  })
}

function fileNameOf({ baseOffset }: Segment): string {
  return segmentFileName(baseOffset, '.log')
}
