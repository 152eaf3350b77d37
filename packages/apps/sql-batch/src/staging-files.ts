import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { DataSchema } from '@naru/data'
import { columnType, quoteName, quoteText, toJson } from './column-types.ts'
import type { Shape } from './record-decoder.ts'
import { aligned, alignedFields } from './schema-versions.ts'

const flushChars = 1 << 20
/** DuckDB's default. It allocates a multiple of this for each thread. */
const minObjectBytes = 16 << 20

const positionColumns = 't::BIGINT AS ROWTIME, p::INTEGER AS ROWPARTITION, o::BIGINT AS ROWOFFSET'
const pseudoColumns = `k::VARCHAR AS ROWKEY, ${positionColumns}`

const noRecords = (type: string) =>
  `(FROM (VALUES (0, 0, 0, 0, NULL::${type})) _(k, t, p, o, v) LIMIT 0)`
const firstOfEach = (group: string, order: string) =>
  `QUALIFY row_number() OVER (PARTITION BY ${group} ORDER BY ${order}) = 1`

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

/**
 * Temporary files of JSON lines, from which DuckDB loads the records of one topic. There is one
 * file for each *shape* of value: a registered schema, or a kind of data without one. A line has
 * the key (`k`), timestamp (`t`), partition (`p`), offset (`o`) and value (`v`).
 */
export class StagingFiles {
  readonly #directory: string
  /** By the text of their shape. */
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
    return (
      selects.join(' UNION ALL BY NAME ') || `SELECT ${pseudoColumns} FROM ${noRecords('JSON')}`
    )
  }

  /** A query for the flushed rows of a stream or table, which all have `schema`. */
  rowsQuery(schema: DataSchema, isTable: boolean): string {
    const file = this.#byShape.get(schema)
    const records = file ? typedRecords(this.#reader(file), schema) : noRecords(columnType(schema))
    // A key's latest row has the highest offset within a partition. If the key is in several
    // partitions, the latest timestamp decides between them.
    const latest = `(FROM (FROM ${records} ${firstOfEach('k, p', 'o DESC')}) ${firstOfEach('k', 't DESC, p DESC')})`
    return `SELECT v.*, ${positionColumns} FROM ${isTable ? latest : records} WHERE v IS NOT NULL`
  }

  #fileOf(shape: Shape): StagingFile {
    const type = typeof shape === 'string' ? shape : toJson(shape as never)
    const path = join(this.#directory, `${this.#files.size}.ndjson`)
    const file = this.#files.get(type) ?? { path, shape, pending: '' }
    this.#files.set(type, file)
    this.#byShape.set(shape, file)
    return file
  }

  #reader({ path }: StagingFile): Reader {
    const maxObjectBytes = Math.max(minObjectBytes, 3 * this.#maxLineChars)
    const options = `records = true, maximum_object_size = ${maxObjectBytes}`
    return (typing) => `read_ndjson(${quoteText(path)}, ${options}, ${typing})`
  }

  #select(file: StagingFile): string {
    const { shape } = file
    const read = this.#reader(file)
    const typed = (type: string) => read(columnsOption(type))
    // Every record is sampled, and sparse objects must not become maps.
    const inferred = read(
      'sample_size = -1, map_inference_threshold = -1, field_appearance_threshold = 0',
    )
    if (shape === 'empty') return `SELECT ${pseudoColumns} FROM ${typed('JSON')}`
    if (shape === 'json-object') return `SELECT ${pseudoColumns}, v.* FROM ${inferred}`
    if (shape === 'json-value') return `SELECT ${pseudoColumns}, v AS ROWVAL FROM ${inferred}`
    if (shape === 'undecodable')
      return `SELECT ${pseudoColumns}, v AS ROWVAL FROM ${typed('VARCHAR')}`
    const source = typedRecords(read, shape)
    const versions = [...this.#files.values()].flatMap((it) =>
      typeof it.shape === 'string' ? [] : it.shape,
    )
    const value = { sql: 'v', schema: shape, versions, name: 'ROWVAL' }
    const hasFields = shape.type === 'struct' && shape.fields.length > 0
    const columns = (hasFields ? alignedFields(value) : [['ROWVAL', aligned(value)] as const]).map(
      ([name, sql]) => `${sql} AS ${quoteName(name)}`,
    )
    return `SELECT ${pseudoColumns}, ${columns.join(', ')} FROM ${source}`
  }
}

/** The table function that reads a file, given the options that determine its types. */
type Reader = (typing: string) => string

const columnsOption = (type: string) =>
  `columns = {k: 'VARCHAR', t: 'BIGINT', p: 'INTEGER', o: 'BIGINT', v: ${quoteText(type)}}`

/** Reads BLOBs as text and casts them, because the JSON reader does not interpret their escapes. */
function typedRecords(read: Reader, schema: DataSchema): string {
  const text = read(columnsOption(columnType(schema, 'VARCHAR')))
  return `(SELECT * REPLACE (v::${columnType(schema)} AS v) FROM ${text})`
}
