import type { Clock } from '@naru/base'
import { ConnectError, type SinkRecord } from '@naru/connect-api'
import type { SchemaAndValue } from '@naru/data'
import type { CommitLog } from './commit-log.ts'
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
  readonly layout: Layout
  readonly rotation: Rotation
  readonly compatibility: Compatibility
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
  readonly #files = new Map<string, OpenFile>()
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
    const { layout, format, rotation } = this.#options
    this.#checkOffset(record)
    const timestamp = layout.timestampOf(record)
    const group = layout.groupOf(record, timestamp)
    const span = timestamp - (this.#batch?.firstTimestamp ?? timestamp)
    if (rotation.intervalMs > 0 && span >= rotation.intervalMs) await this.commit()

    // One file for each schema, so that alternating schemas do not produce tiny files.
    const data = this.#projector.project(record.value)
    const key = format.hasSchema && data.schema ? `${fingerprintOf(data.schema)}/${group}` : group
    const existing = this.#files.get(key)
    const bytesBefore = existing?.bufferedBytes ?? 0
    const file = existing ?? (await this.#openFile(group, record, data))
    await file.append(data, record.offset)
    this.#files.set(key, file)
    this.#bufferedBytes += file.bufferedBytes - bytesBefore

    this.#batch ??= this.#startBatch(record.offset, timestamp)
    this.#batch.nextOffset = record.offset + 1n
    if (++this.#batch.recordCount === rotation.maxRecords || file.isFull) await this.commit()
  }

  async commit(): Promise<void> {
    if (this.#batch === undefined) return
    const staged = await callForEach(this.#files.values(), (file) => file.finish())
    // From here on the files may be committed, so `discard` must not abort them.
    this.#files.clear()
    await this.#log.commit(staged, this.#batch.nextOffset)
    this.#batch = undefined
    this.#bufferedBytes = 0
  }

  async discard(): Promise<void> {
    await callForEach(this.#files.values(), (file) => file.abort())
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

  async #openFile(group: string, record: SinkRecord, data: SchemaAndValue): Promise<OpenFile> {
    const { store, format, layout } = this.#options
    const { originalTopic, partition, offset } = record
    return new OpenFile({
      store,
      encoder: await format.open(data.schema),
      blockBytes: format.blockBytes,
      stagingPath: this.#log.stagingPath(),
      pathOf: (lastOffset) =>
        layout.pathOf(group, { originalTopic, partition, offset }, lastOffset) + format.extension,
    })
  }

  #startBatch(firstOffset: bigint, firstTimestamp: number): Batch {
    const { scheduleMs, timeZone } = this.#options.rotation
    const scheduledAt =
      scheduleMs > 0 ? nextScheduledTime(this.#clock.now(), scheduleMs, timeZone) : Infinity
    return { firstOffset, firstTimestamp, scheduledAt, nextOffset: firstOffset, recordCount: 0 }
  }
}
