/** Manifests (table spec, "Manifests"). The members have the spec's names. */
import { crc32 } from 'node:zlib'
import {
  type AvroRecordSchema,
  AvroWriter,
  list,
  optional,
  readAvro,
  record,
  required,
} from './avro.ts'
import {
  decimalBytes,
  fromTwosComplement,
  Range,
  serializeLiteral,
  twosComplement,
} from './literals.ts'
import type { FieldSummary } from './manifest-list.ts'
import type { Partition, Partitioning } from './partitioning.ts'
import { fileNamesOf, type Literal, type Primitive, type Schema } from './schema.ts'

/** A map from column ids. */
export type ByColumn<Value> = { readonly key: number; readonly value: Value }[]

export interface ColumnMetrics {
  readonly column_sizes: ByColumn<bigint>
  readonly value_counts: ByColumn<bigint>
  readonly null_value_counts: ByColumn<bigint>
  readonly nan_value_counts: ByColumn<bigint>
  readonly lower_bounds: ByColumn<Buffer>
  readonly upper_bounds: ByColumn<Buffer>
}

export const fileContent = { data: 0, positionDeletes: 1, equalityDeletes: 2 } as const

/** A data file or a delete file. The metrics of another writer's file may be null. */
export interface DataFile extends ColumnMetrics {
  readonly content: number
  readonly file_format: string
  readonly file_path: string
  readonly partition: Partition
  readonly record_count: bigint
  readonly file_size_in_bytes: bigint
  readonly split_offsets: readonly bigint[]
  /** The one data file to which a delete file applies, if its writer says so. */
  readonly referenced_data_file?: string | null
}

export const entryStatus = { existing: 0, added: 1, deleted: 2 } as const

export interface ManifestEntry {
  readonly status: 0 | 1 | 2
  readonly snapshot_id: bigint
  /** Null for an added file, which inherits the number of the snapshot that commits it. */
  readonly sequence_number: bigint | null
  readonly file_sequence_number: bigint | null
  readonly data_file: DataFile
}

export interface EncodedManifest {
  readonly bytes: Buffer
  /** By the status of the entries. */
  readonly files: readonly [number, number, number]
  readonly rows: readonly [bigint, bigint, bigint]
  /** The least sequence number that a live entry states. */
  readonly minSequenceNumber: bigint | undefined
  readonly partitions: readonly FieldSummary[]
}

/** Encodes and decodes the manifests of one partitioning. */
export class ManifestFormat {
  /** Equal for formats whose entries have the same Avro schema. */
  readonly fingerprint: number
  readonly specId: number
  /** 0 for data files, and 1 for delete files. */
  readonly content: number
  readonly #types: readonly Primitive[]
  readonly #names: readonly string[]
  readonly #avroSchema: AvroRecordSchema
  readonly #metadata: Readonly<Record<string, string>>

  constructor(schema: Schema, { spec, resultTypes }: Partitioning, content = 0) {
    this.specId = spec['spec-id']
    this.content = content
    this.#types = resultTypes
    this.#names = fileNamesOf(spec.fields)
    const partitionFields = spec.fields.map(({ 'field-id': id }, index) =>
      optional(id, this.#names[index] as string, avroTypeOf(resultTypes[index] as Primitive, id)),
    )
    this.#avroSchema = entrySchema(record('r102', partitionFields), content)
    this.fingerprint = crc32(JSON.stringify(this.#avroSchema)) >>> 1
    this.#metadata = {
      schema: JSON.stringify(schema),
      'schema-id': String(schema['schema-id']),
      'partition-spec': JSON.stringify(spec.fields),
      'partition-spec-id': String(this.specId),
      'format-version': '2',
      content: content === 0 ? 'data' : 'deletes',
    }
  }

  /** Holds only the compressed output in memory. */
  async encode(
    entries: Iterable<ManifestEntry> | AsyncIterable<ManifestEntry>,
    sync: Buffer,
  ): Promise<EncodedManifest> {
    const writer = new AvroWriter(this.#avroSchema, this.#metadata, sync)
    const fields = this.#types.map((type) => ({ type, range: new Range() }))
    const files: [number, number, number] = [0, 0, 0]
    const rows: [bigint, bigint, bigint] = [0n, 0n, 0n]
    const sequenceNumbers = new Range()
    for await (const entry of entries) {
      const file = entry.data_file
      const partition: Record<string, Literal | null> = {}
      for (const [index, { type, range }] of fields.entries()) {
        const value = file.partition[index] ?? null
        range.add(value)
        partition[this.#names[index] as string] =
          type.kind === 'decimal' && value !== null
            ? twosComplement(value as bigint, decimalBytes(type.precision))
            : value
      }
      writer.add({ ...entry, data_file: { ...file, partition } })
      files[entry.status]++
      rows[entry.status] += file.record_count
      if (entry.status !== entryStatus.deleted) sequenceNumbers.add(entry.sequence_number)
    }
    const partitions = fields.map(({ type, range: { min, max, hasNull, hasNaN } }) => ({
      contains_null: hasNull,
      contains_nan: hasNaN,
      lower_bound: min === undefined ? null : serializeLiteral(type, min),
      upper_bound: max === undefined ? null : serializeLiteral(type, max),
    }))
    const minSequenceNumber = sequenceNumbers.min as bigint | undefined
    return { bytes: writer.finish(), files, rows, minSequenceNumber, partitions }
  }

  /** Reads a manifest of this spec from any writer. Format version 1 has no `content`. */
  async *decode(bytes: Buffer): AsyncGenerator<ManifestEntry> {
    for await (const entry of (await readAvro<ManifestEntry>(bytes, numberPartitionFields)).items) {
      const file = entry.data_file
      const stored = Object.values(file.partition)
      const partition = this.#types.map((type, index) => {
        const value = stored[index] ?? null
        return value === null ? null : literalOf(type, value)
      })
      yield { ...entry, data_file: { ...file, content: file.content ?? 0, partition } }
    }
  }
}

/** The library loses a field named `__proto__`, and the later values would take its place. */
function numberPartitionFields(_: string, node: unknown): unknown {
  const { name, type } = Object(node)
  if (name !== 'partition' || !Array.isArray(type?.fields)) return node
  const fields = type.fields.map((field: object, at: number) => ({ ...field, name: `p${at}` }))
  return { ...Object(node), type: { ...type, fields } }
}

/** A partition value as Avro has decoded it, perhaps from before its column was promoted. */
function literalOf({ kind }: Primitive, value: Literal): Literal {
  if (kind === 'decimal') return fromTwosComplement(value as Buffer)
  if (kind === 'uuid' && typeof value === 'string')
    return Buffer.from(value.replaceAll('-', ''), 'hex')
  return kind === 'long' ? BigInt(value as number | bigint) : value
}

function entrySchema(partition: AvroRecordSchema, content: number): AvroRecordSchema {
  const byColumn = (id: number, name: string, keyId: number, type: string) => {
    const pair = [required(keyId, 'key', 'int'), required(keyId + 1, 'value', type)]
    const items = record(`k${keyId}_v${keyId + 1}`, pair)
    return optional(id, name, { type: 'array', logicalType: 'map', items })
  }
  const dataFile = record('r2', [
    required(134, 'content', 'int'),
    required(100, 'file_path', 'string'),
    required(101, 'file_format', 'string'),
    required(102, 'partition', partition),
    required(103, 'record_count', 'long'),
    required(104, 'file_size_in_bytes', 'long'),
    byColumn(108, 'column_sizes', 117, 'long'),
    byColumn(109, 'value_counts', 119, 'long'),
    byColumn(110, 'null_value_counts', 121, 'long'),
    byColumn(137, 'nan_value_counts', 138, 'long'),
    byColumn(125, 'lower_bounds', 126, 'bytes'),
    byColumn(128, 'upper_bounds', 129, 'bytes'),
    optional(131, 'key_metadata', 'bytes'),
    optional(132, 'split_offsets', list(133, 'long')),
    optional(135, 'equality_ids', list(136, 'int')),
    optional(140, 'sort_order_id', 'int'),
    ...(content === 0 ? [] : [optional(143, 'referenced_data_file', 'string')]),
  ])
  return record('manifest_entry', [
    required(0, 'status', 'int'),
    optional(1, 'snapshot_id', 'long'),
    optional(3, 'sequence_number', 'long'),
    optional(4, 'file_sequence_number', 'long'),
    required(2, 'data_file', dataFile),
  ])
}

/** Table spec, Appendix A. */
function avroTypeOf(type: Primitive, fieldId: number): unknown {
  const fixed = (size: number) => ({ type: 'fixed', name: `fixed_${fieldId}`, size })
  switch (type.kind) {
    case 'date':
      return { type: 'int', logicalType: 'date' }
    case 'time':
      return { type: 'long', logicalType: 'time-micros' }
    case 'timestamp':
    case 'timestamptz':
      return {
        type: 'long',
        logicalType: 'timestamp-micros',
        'adjust-to-utc': type.kind === 'timestamptz',
      }
    case 'uuid':
      return { ...fixed(16), logicalType: 'uuid' }
    case 'fixed':
      return fixed(type.length)
    case 'binary':
      return 'bytes'
    case 'decimal': {
      const { precision, scale } = type
      return { ...fixed(decimalBytes(precision)), logicalType: 'decimal', precision, scale }
    }
    default:
      return type.kind
  }
}
