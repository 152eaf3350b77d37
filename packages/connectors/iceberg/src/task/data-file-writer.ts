import { ParquetFile } from '@naru/storage-sink/containers'
import type { FileIo, FileUpload } from '../io/catalog.ts'
import { type DataFile, fileContent } from '../spec/manifest.ts'
import type { Partition, Row } from '../spec/partitioning.ts'
import type { Layout, PreparedRow } from './layout.ts'

/** The memory of a task's uncommitted files, which each writer adds to. */
export interface MemoryUsage {
  bytes: number
}

/** Sizes of rows are in memory, before they are encoded. */
const maxRowGroupBytes = 16 << 20
const minRowGroupBytes = 128 << 10
/** The memory of a file's metadata, and of each column in each of its row groups. */
const metadataBytes = 1024

/** One Parquet file of one partition. Readers see the file only after it is committed. */
export class DataFileWriter {
  readonly #location: string
  readonly #partition: Partition
  readonly #layout: Layout
  readonly #files: FileIo
  readonly #usage: MemoryUsage
  #parquet: ParquetFile | undefined
  #upload: FileUpload | undefined
  #rows: Row[] = []
  #rowBytes = 0
  #blocks: Buffer[] = []
  #blockBytes = 0
  #uploadedBytes = 0
  #footerBytes = 0
  /** This file's part of the usage. */
  #chargedBytes = 0

  constructor(
    location: string,
    partition: Partition,
    target: { readonly layout: Layout; readonly files: FileIo; readonly usage: MemoryUsage },
  ) {
    this.#location = location
    this.#partition = partition
    this.#layout = target.layout
    this.#files = target.files
    this.#usage = target.usage
  }

  get bufferedBytes(): number {
    return this.#chargedBytes
  }

  get hasFullRowGroup(): boolean {
    return this.#rowBytes >= maxRowGroupBytes
  }

  /** Whether `flush` would free most of the memory, without making a tiny row group. */
  get isWorthFlushing(): boolean {
    return this.#rowBytes >= Math.max(minRowGroupBytes, this.#chargedBytes / 4)
  }

  get isFull(): boolean {
    return this.#uploadedBytes + this.#blockBytes >= this.#layout.targetFileBytes
  }

  add({ row, bytes }: PreparedRow): void {
    this.#rows.push(row)
    this.#rowBytes += bytes
    this.#charge()
  }

  /** Ends the row group, and uploads a part if there is one. */
  async flush(): Promise<void> {
    this.#encode()
    if (this.#blockBytes >= this.#files.partBytes) {
      this.#upload ??= await this.#files.upload(this.#location)
      await this.#upload.write(this.#takeBlocks())
    }
    this.#charge()
  }

  /** Stores the file. Its metadata counts toward the usage until `release`. */
  async finish(): Promise<DataFile> {
    const parquet = this.#encode()
    this.#blocks.push(parquet.finish())
    const rest = this.#takeBlocks()
    await (this.#upload?.write(rest) ?? this.#files.write(this.#location, rest))
    await this.#upload?.complete()
    this.#upload = this.#parquet = undefined
    this.#footerBytes = metadataBytes * this.#layout.parquetSchema.length
    this.#charge()
    const { rowGroups } = parquet
    return {
      content: fileContent.data,
      file_format: 'PARQUET',
      file_path: this.#location,
      partition: this.#partition,
      record_count: rowGroups.reduce((sum, group) => sum + group.num_rows, 0n),
      file_size_in_bytes: BigInt(this.#uploadedBytes),
      split_offsets: rowGroups.map(({ columns }) => columns[0]?.file_offset ?? 0n),
      ...this.#layout.metricsOf(rowGroups),
    }
  }

  /** Returns the file's memory, and aborts an unfinished upload. */
  async release(): Promise<void> {
    this.#usage.bytes -= this.#chargedBytes
    this.#chargedBytes = 0
    await this.#upload?.abort()
  }

  #encode(): ParquetFile {
    const { parquetSchema, codec } = this.#layout
    this.#parquet ??= new ParquetFile(parquetSchema, codec)
    if (this.#rows.length === 0) return this.#parquet
    const block = this.#parquet.writeRowGroup(this.#rows)
    this.#blocks.push(block)
    this.#blockBytes += block.length
    this.#rows = []
    this.#rowBytes = 0
    for (const { meta_data } of this.#parquet.rowGroups.at(-1)?.columns ?? []) {
      // The statistics keep whole values until the footer is written.
      const { min_value: min, max_value: max } = meta_data?.statistics ?? {}
      this.#footerBytes += metadataBytes + (Object(min).length ?? 0) + (Object(max).length ?? 0)
    }
    return this.#parquet
  }

  #takeBlocks(): Buffer {
    const bytes = Buffer.concat(this.#blocks)
    this.#blocks = []
    this.#blockBytes = 0
    this.#uploadedBytes += bytes.length
    return bytes
  }

  #charge(): void {
    const bytes = metadataBytes + this.#rowBytes + this.#blockBytes + this.#footerBytes
    this.#usage.bytes += bytes - this.#chargedBytes
    this.#chargedBytes = bytes
  }
}
