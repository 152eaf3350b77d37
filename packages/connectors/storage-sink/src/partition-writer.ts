import type { Clock } from '@naru/base'
import { ConnectError, DataError, type SinkRecord } from '@naru/connect-api'
import type { SchemaAndValue } from '@naru/data'
import type { CommitLog } from './commit-log.ts'
import { type Companion, detachedDirectory, rowOf } from './companions.ts'
import type { FileStore } from './file-store.ts'
import type { FileFormat } from './formats/format.ts'
import type { Layout } from './layout/layout.ts'
import { nextScheduledTime } from './layout/time.ts'
import { OpenFile } from './open-file.ts'
import { type Compatibility, fingerprintOf, SchemaProjector } from './schema-changes.ts'
import { callForEach } from './store-calls.ts'

/** When the files of a topic partition are committed. A limit below 1 is disabled. */
export interface Rotation {
  readonly maxRecords: number
  /** The span of record timestamps. */
  readonly intervalMs: number
  /** The wall-clock period, aligned with the start of the day in `timeZone`. */
  readonly scheduleMs: number
  readonly timeZone: string
}

export interface WriterOptions {
  readonly store: FileStore
  readonly format: FileFormat
  readonly companions?: readonly Companion[]
  readonly layout: Layout
  readonly rotation: Rotation
  readonly compatibility: Compatibility
}

/** What a record adds to one file. */
interface Row {
  /** Precedes the format's extension. */
  readonly suffix: string
  readonly format: FileFormat
  readonly data: SchemaAndValue
  readonly isDetached?: boolean | undefined
}

/** The uncommitted records. */
interface Batch {
  readonly firstOffset: bigint
  readonly firstTimestamp: number
  readonly scheduledAt: number
  nextOffset: bigint
  recordCount: number
}

/** Writes one topic partition. Its open files cover a range of offsets, and commit together. */
export class PartitionWriter {
  readonly #options: WriterOptions
  readonly #log: CommitLog
  readonly #clock: Clock
  readonly #projector: SchemaProjector
  /** Each file of values, with its companions. */
  readonly #fileSets = new Map<string, readonly OpenFile[]>()
  #batch: Batch | undefined
  #bufferedBytes = 0

  constructor(options: WriterOptions, log: CommitLog, clock: Clock) {
    this.#options = options
    this.#log = log
    this.#clock = clock
    this.#projector = new SchemaProjector(options.compatibility)
  }

  get bufferedBytes(): number {
    return this.#bufferedBytes
  }

  get firstUncommittedOffset(): bigint | undefined {
    return this.#batch?.firstOffset
  }

  get isScheduledCommitDue(): boolean {
    return this.#batch !== undefined && this.#clock.now() >= this.#batch.scheduledAt
  }

  /** @throws DataError, without writing the record. */
  async write(record: SinkRecord): Promise<void> {
    const { layout, rotation } = this.#options
    this.#checkOffset(record)
    const timestamp = layout.timestampOf(record)
    const group = layout.groupOf(record, timestamp)
    const span = timestamp - (this.#batch?.firstTimestamp ?? timestamp)
    if (rotation.intervalMs > 0 && span >= rotation.intervalMs) await this.commit()

    // One file for each schema, so that alternating schemas do not produce tiny files.
    const rows = this.#rowsOf(record)
    const key = rows.reduce((text, row) => `${kindOf(row)}/${text}`, group)
    const existing = this.#fileSets.get(key)
    const bytesBefore = bufferedBytesOf(existing ?? [])
    const files =
      existing ?? (await Promise.all(rows.map((row) => this.#openFile(group, record, row))))
    await OpenFile.appendEach(files, rows, record.offset)
    this.#fileSets.set(key, files)
    this.#bufferedBytes += bufferedBytesOf(files) - bytesBefore

    this.#batch ??= this.#startBatch(record.offset, timestamp)
    this.#batch.nextOffset = record.offset + 1n
    const isFull = files.some((file) => file.isFull)
    if (++this.#batch.recordCount === rotation.maxRecords || isFull) await this.commit()
  }

  async commit(): Promise<void> {
    if (this.#batch === undefined) return
    const staged = await callForEach(this.#files(), (file) => file.finish())
    // From here on the files may be committed, so `discard` must not abort them.
    this.#fileSets.clear()
    await this.#log.commit(staged, this.#batch.nextOffset)
    this.#batch = undefined
    this.#bufferedBytes = 0
  }

  async discard(): Promise<void> {
    await callForEach(this.#files(), (file) => file.abort())
  }

  #files(): OpenFile[] {
    return [...this.#fileSets.values()].flat()
  }

  #rowsOf(record: SinkRecord): Row[] {
    const { format, companions = [] } = this.#options
    const rows: Row[] = []
    if (record.value.value !== null)
      rows.push({ suffix: '', format, data: this.#projector.project(record.value) })
    for (const { name, format, isDetached } of companions) {
      const data = rowOf[name](record)
      if (data.value !== null) rows.push({ suffix: `.${name}`, format, data, isDetached })
    }
    return rows
  }

  #checkOffset({ originalTopic, partition, offset }: SinkRecord): void {
    const expected = this.#batch?.nextOffset ?? this.#log.nextOffset ?? 0n
    if (offset >= expected) return
    throw new ConnectError(
      `${originalTopic}-${partition} is at offset ${offset}, but was written up to ${expected}`,
      {
        hint: `If the topic was recreated, move its files away and delete ${this.#log.directory}.`,
      },
    )
  }

  async #openFile(group: string, record: SinkRecord, row: Row): Promise<OpenFile> {
    const { store, layout } = this.#options
    const { suffix, format, data } = row
    const { originalTopic, partition, offset } = record
    const directory = row.isDetached ? `${detachedDirectory}/${group}` : group
    return new OpenFile({
      store,
      encoder: await format.open(data.schema).catch((error) => {
        throw suffix === '.keys' && error instanceof DataError ? keyError(error) : error
      }),
      blockBytes: format.blockBytes,
      stagingPath: this.#log.stagingPath(),
      pathOf: (lastOffset) =>
        layout.pathOf(directory, { originalTopic, partition, offset }, lastOffset) +
        suffix +
        format.extension,
    })
  }

  #startBatch(firstOffset: bigint, firstTimestamp: number): Batch {
    const { scheduleMs, timeZone } = this.#options.rotation
    const scheduledAt =
      scheduleMs > 0 ? nextScheduledTime(this.#clock.now(), scheduleMs, timeZone) : Infinity
    return { firstOffset, firstTimestamp, scheduledAt, nextOffset: firstOffset, recordCount: 0 }
  }
}

/** Replaces the hint of a format's error, which assumes that a value was being written. */
function keyError(cause: DataError): DataError {
  return new DataError(`The key cannot be written: ${cause.message}`, {
    cause,
    hint: 'Check key.converter and keys.format.class. The format json needs no schema.',
  })
}

/** Equal for the rows that can share a file. */
function kindOf({ suffix, format, data }: Row): string {
  return format.hasSchema && data.schema ? suffix + fingerprintOf(data.schema) : suffix
}

function bufferedBytesOf(files: readonly OpenFile[]): number {
  return files.reduce((sum, file) => sum + file.bufferedBytes, 0)
}
