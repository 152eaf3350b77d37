import { crc32 } from 'node:zlib'
import { type ConnectRecord, DataError, type SourceTaskContext } from '@naru/connect-api'
import type { DataSchema, StructSchema } from '@naru/data'
import { type Checks, Checksums, noChecks } from './checksums.ts'
import { parseDeclaredSchema, project } from './declared-schema.ts'
import { type Format, formatOf } from './formats.ts'
import { type Frame, Framer } from './framer.ts'
import type { directoryKeys } from './keys.ts'
import { isSameVersion, type RemoteFile, type RemoteFiles } from './remote-files.ts'
import { unchangedChunks } from './unchanged-chunks.ts'

export type DirectoryContext = SourceTaskContext<typeof directoryKeys>

/** The source offset of a file. */
export type FileOffset = Checks & {
  readonly position: number
  /** The version of the file that `position` refers to. */
  readonly size: number
  readonly modifiedAt: number
  readonly header: string | null
  readonly skippedRecords: number
}

export interface FileBatch {
  readonly records: readonly ConnectRecord[]
  readonly offset: FileOffset
}

const text: DataSchema = { type: 'string' }
const int64: DataSchema = { type: 'int64' }

/** Reads one file from an offset to its current end. */
export class FileReader {
  readonly #context: DirectoryContext
  readonly #remote: RemoteFiles
  readonly #path: string
  readonly #file: RemoteFile
  readonly #keySchema: StructSchema | undefined
  readonly #valueSchema: StructSchema | undefined

  constructor(context: DirectoryContext, remote: RemoteFiles, path: string, file: RemoteFile) {
    this.#context = context
    this.#remote = remote
    this.#path = path
    this.#file = file
    this.#keySchema = parseDeclaredSchema(context.config['key.schema'])
    this.#valueSchema = parseDeclaredSchema(context.config['value.schema'])
  }

  /** `isSettled` is whether a last record without a line break counts as complete. */
  async *read(stored: FileOffset | null, isSettled: boolean): AsyncGenerator<FileBatch> {
    const { size, modifiedAt } = this.#file
    const check = stored && this.#checkOf(stored)
    if (check && (yield* this.#readFrom({ ...stored, size, modifiedAt }, check, isSettled))) return
    if (stored !== null) this.#context.logger.info('file-replaced', { path: this.#path })
    const start = { position: 0, ...noChecks, header: null, skippedRecords: 0 }
    yield* this.#readFrom({ ...start, size, modifiedAt }, noChecks, isSettled)
  }

  /** What must be unchanged for reading to continue at an offset. Undefined if it cannot. */
  #checkOf(stored: FileOffset): Checks | undefined {
    const { position, size, prefixChecksum } = stored
    if (position > this.#file.size) return undefined
    if (this.#context.config['file.tail'] || isSameVersion(stored, this.#file)) return stored
    // An upload that had stalled within a record may have gone on.
    const mayContinue = position < size && typeof prefixChecksum === 'number'
    return mayContinue ? { checkedBytes: position, checksum: prefixChecksum } : undefined
  }

  /** Returns false, without a batch, if the file no longer has the checked bytes. */
  async *#readFrom(
    start: FileOffset,
    check: Checks,
    isSettled: boolean,
  ): AsyncGenerator<FileBatch, boolean> {
    const { config } = this.#context
    const isTailed = config['file.tail']
    const columns = this.#valueSchema?.fields.map(({ name }) => name)
    const format = formatOf(this.#file.name, config, start.header ?? undefined, columns)
    const framer = new Framer(format.scan, start.position, config['max.record.bytes'])
    const checksums = new Checksums(start.prefixChecksum ?? null)
    let offset = start
    let position = start.position - check.checkedBytes
    let checksum = 0
    const batchOf = (frames: readonly Frame[]) =>
      this.#batchOf(frames, format, offset, (end) => checksums.at(position - end))
    for await (const chunk of unchangedChunks(this.#remote, this.#path, position, isTailed)) {
      const checked = chunk.subarray(0, Math.max(start.position - position, 0))
      const unread = chunk.subarray(checked.length)
      if (checked.length > 0) checksum = crc32(checked, checksum)
      checksums.push(checked, unread)
      position += chunk.length
      if (position < start.position) continue
      if (checksum !== check.checksum) return false
      // The file has changed, and is read again once it is stable.
      if (!isTailed && position > start.size) return true
      const batch = batchOf(framer.push(unread))
      if (batch.offset !== offset) yield batch
      offset = batch.offset
    }
    if (position < start.position) return false
    const [last] = !isTailed && position === start.size ? framer.finish() : []
    // A record without a line break may be where an upload has stalled.
    const isWhole = isSettled || (last?.bytes && format.isClosed?.(last.bytes))
    const batch = batchOf(last && isWhole ? [last] : [])
    // A file without new records still needs an offset for its version.
    if (batch.offset !== offset || offset === start) yield batch
    return true
  }

  #batchOf(
    frames: readonly Frame[],
    format: Format,
    before: FileOffset,
    checksAt: (position: number) => Checks,
  ): FileBatch {
    const last = frames.at(-1)
    if (last === undefined) return { records: [], offset: before }
    const records: ConnectRecord[] = []
    let { position, skippedRecords } = before
    for (const { bytes, end } of frames) {
      try {
        if (bytes === undefined) throw new DataError('exceeds max.record.bytes')
        const value = format.parse(bytes, position === 0)
        if (value !== undefined) records.push(this.#recordOf(value, position))
      } catch (error) {
        if (!(error instanceof DataError)) throw error
        this.#skip(`The record at byte ${position} of ${this.#path} ${error.message}`)
        skippedRecords++
      }
      position = end
    }
    const progress = { position, skippedRecords, header: format.header ?? null }
    return { records, offset: { ...before, ...progress, ...checksAt(last.end) } }
  }

  #recordOf(value: ConnectRecord['value'], position: number): ConnectRecord {
    return {
      topic: this.#context.config['kafka.topic'],
      key: this.#keySchema
        ? project(this.#keySchema, value.value)
        : { schema: text, value: this.#file.name },
      value: this.#valueSchema ? project(this.#valueSchema, value.value) : value,
      headers: [
        { key: 'file.path', schema: text, value: this.#path },
        { key: 'file.offset', schema: int64, value: BigInt(position) },
      ],
    }
  }

  #skip(message: string): void {
    const behavior = this.#context.config['behavior.on.error']
    const hint = 'Correct or remove the file, or set errors.tolerance=all to skip the record.'
    if (behavior === 'fail') this.#context.reportError(new DataError(message, { hint }))
    else this.#context.reportDropped(message, 'invalid record')
  }
}
