import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { columnType, quoteText } from './column-types.ts'
import type { Shape } from './record-decoder.ts'

const flushChars = 1 << 20
/** DuckDB's default. It allocates a multiple of this for each thread. */
const minObjectBytes = 16 << 20

const pseudoColumns =
  'k::VARCHAR AS ROWKEY, t::BIGINT AS ROWTIME, p::INTEGER AS ROWPARTITION, o::BIGINT AS ROWOFFSET'
const noRows = `SELECT ${pseudoColumns} FROM (VALUES (0, 0, 0, 0)) _(k, t, p, o) LIMIT 0`

export interface StagedRecord {
  readonly partition: number
  readonly offset: bigint
  readonly timestamp: bigint
  readonly keyJson: string
  readonly valueJson: string
}

interface StagingFile {
  readonly path: string
  readonly shape: Shape
  pending: string
}

/** The records of one topic as JSON lines, in one file for each type of value. */
export class StagingFiles {
  readonly #directory: string
  /** By column type, so that schema versions with the same columns share a file. */
  readonly #files = new Map<string, StagingFile>()
  readonly #byShape = new Map<Shape, StagingFile>()
  #pendingChars = 0
  #maxLineChars = 0

  constructor(directory: string) {
    this.#directory = directory
  }

  get isFull(): boolean {
    return this.#pendingChars >= flushChars
  }

  add(shape: Shape, { partition, offset, timestamp, keyJson, valueJson }: StagedRecord): void {
    const line = `{"k":${keyJson},"t":${timestamp},"p":${partition},"o":${offset},"v":${valueJson}}\n`
    const file = this.#byShape.get(shape) ?? this.#fileOf(shape)
    file.pending += line
    this.#pendingChars += line.length
    this.#maxLineChars = Math.max(this.#maxLineChars, line.length)
  }

  async flush(): Promise<void> {
    for (const file of this.#files.values()) {
      if (file.pending !== '') await appendFile(file.path, file.pending)
      file.pending = ''
    }
    this.#pendingChars = 0
  }

  /** A query for all flushed records. A column that a file lacks is NULL in its rows. */
  get query(): string {
    const selects = [...this.#files.values()].map((file) => `FROM (${this.#select(file)})`)
    return selects.join(' UNION ALL BY NAME ') || noRows
  }

  #fileOf(shape: Shape): StagingFile {
    const type = typeof shape === 'string' ? shape : columnType(shape)
    const path = join(this.#directory, `${this.#files.size}.ndjson`)
    const file = this.#files.get(type) ?? { path, shape, pending: '' }
    this.#files.set(type, file)
    this.#byShape.set(shape, file)
    return file
  }

  #select({ path, shape }: StagingFile): string {
    const maxObjectBytes = Math.max(minObjectBytes, 3 * this.#maxLineChars)
    const options = `records = true, maximum_object_size = ${maxObjectBytes}`
    const read = (typing: string) => `read_ndjson(${quoteText(path)}, ${options}, ${typing})`
    const typed = (type: string) =>
      read(
        `columns = {k: 'VARCHAR', t: 'BIGINT', p: 'INTEGER', o: 'BIGINT', v: ${quoteText(type)}}`,
      )
    // Every record is sampled, and sparse objects must not become maps.
    const inferred = read(
      'sample_size = -1, map_inference_threshold = -1, field_appearance_threshold = 0',
    )
    if (shape === 'empty') return `SELECT ${pseudoColumns} FROM ${typed('JSON')}`
    if (shape === 'json-object') return `SELECT ${pseudoColumns}, v.* FROM ${inferred}`
    if (shape === 'json-value') return `SELECT ${pseudoColumns}, v AS ROWVAL FROM ${inferred}`
    if (shape === 'undecodable')
      return `SELECT ${pseudoColumns}, v AS ROWVAL FROM ${typed('VARCHAR')}`
    // Unlike a cast, the JSON reader does not interpret the escapes of a BLOB.
    const text = typed(columnType(shape, 'VARCHAR'))
    const source = `(SELECT * REPLACE (v::${columnType(shape)} AS v) FROM ${text})`
    const hasFields = shape.type === 'struct' && shape.fields.length > 0
    return `SELECT ${pseudoColumns}, ${hasFields ? 'v.*' : 'v AS ROWVAL'} FROM ${source}`
  }
}
