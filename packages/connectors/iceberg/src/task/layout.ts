/** What a writer derives from a table's schema, spec and properties. */
import { ConnectError } from '@naru/connect-api'
import type { SchemaAndValue } from '@naru/data'
import type { ParquetCodec } from '@naru/storage-sink/containers'
import type { TableDefinition } from '../io/catalog.ts'
import type { IcebergConfig } from '../keys.ts'
import { checkPartitionField, type EvolutionOptions, initialSchema } from '../records/evolution.ts'
import { nameMatcher } from '../records/names.ts'
import { type RowConverter, type RowOptions, rowConverter } from '../records/rows.ts'
import { ManifestFormat } from '../spec/manifest.ts'
import { integerProperty, type Properties } from '../spec/metadata.ts'
import { metricsOf, parquetSchemaOf } from '../spec/parquet.ts'
import {
  bindSpec,
  type Partition,
  type Partitioning,
  parsePartitionTerms,
  type Row,
  specOf,
} from '../spec/partitioning.ts'

/** A record that is known to fit. */
export interface PreparedRow {
  readonly row: Row
  readonly partition: Partition
  /** The memory that the row occupies. */
  readonly bytes: number
}

const codecs: Readonly<Record<string, ParquetCodec>> = {
  uncompressed: 'none',
  snappy: 'snappy',
  gzip: 'gzip',
  brotli: 'brotli',
  zstd: 'zstd',
}

/** S3 allows 10,000 parts. */
const maxFileBytes = 64 * 2 ** 30

export class Layout {
  readonly definition: TableDefinition
  readonly manifestFormat: ManifestFormat
  readonly parquetSchema: ReturnType<typeof parquetSchemaOf>
  readonly metricsOf: ReturnType<typeof metricsOf>
  readonly codec: ParquetCodec
  readonly targetFileBytes: number
  readonly evolutionOptions: EvolutionOptions
  readonly rowOptions: RowOptions
  readonly #convert: RowConverter
  readonly #partitioning: Partitioning

  /** @throws ConnectError if the sink cannot write such a table. */
  constructor(definition: TableDefinition, config: IcebergConfig) {
    const { schema, spec } = definition
    const properties = { ...definition.properties, ...config['iceberg.tables.write-props.*'] }
    this.definition = definition
    this.evolutionOptions = evolutionOptions(properties, config)
    this.rowOptions = {
      matcher: this.evolutionOptions.matcher,
      ignoresUnknownFields:
        config['naru.iceberg.ignore-unknown-fields'] &&
        !config['iceberg.tables.evolve-schema-enabled'],
      replacesNullWithDefault: config['iceberg.tables.replace-null-with-default'],
    }
    this.#convert = rowConverter(schema, this.rowOptions)
    this.#partitioning = bindSpec(spec, schema)
    this.manifestFormat = new ManifestFormat(schema, this.#partitioning)
    this.parquetSchema = parquetSchemaOf(schema)
    this.metricsOf = metricsOf(schema, properties)
    this.codec = codecOf(properties)
    const targetBytes = integerProperty(properties, 'write.target-file-size-bytes', 512 << 20)
    this.targetFileBytes = Math.min(targetBytes, maxFileBytes)
  }

  /** @throws DataError */
  prepare(data: SchemaAndValue): PreparedRow {
    const meter = { bytes: 0 }
    const row = this.#convert(data, meter)
    return { row, partition: this.partitionOf(row), bytes: meter.bytes }
  }

  /** @throws DataError if a partition value is out of range. */
  partitionOf(row: Row): Partition {
    return this.#partitioning.partitionOf(row)
  }
}

/**
 * The table to create for its first record.
 * @throws DataError if the record would not fit even that table.
 */
export function defineTable(
  data: SchemaAndValue,
  partitionBy: string,
  config: IcebergConfig,
): TableDefinition {
  const definition = inferTable(data, partitionBy, config)
  new Layout(definition, config).prepare(data)
  return definition
}

/** @throws DataError if the record yields no column. */
export function inferTable(
  data: SchemaAndValue,
  partitionBy: string,
  config: IcebergConfig,
): TableDefinition {
  const properties = config['iceberg.tables.auto-create-props.*']
  const terms = parsePartitionTerms(partitionBy) ?? []
  for (const { column } of terms) checkPartitionField(data, column)
  const timeTerms = terms.filter(({ transform }) => /^(year|month|day|hour)$/.test(transform))
  const timeColumns = timeTerms.map(({ column }) => column)
  const schema = initialSchema(data, evolutionOptions(properties, config), timeColumns)
  return { schema, spec: specOf(terms, schema), properties }
}

export function evolutionOptions(properties: Properties, config: IcebergConfig): EvolutionOptions {
  return {
    matcher: nameMatcher(properties, config['iceberg.tables.schema-case-insensitive']),
    forcesOptional: config['iceberg.tables.schema-force-optional'],
  }
}

function codecOf(properties: Properties): ParquetCodec {
  const key = 'write.parquet.compression-codec'
  const name = properties[key]?.toLowerCase() ?? 'zstd'
  if (Object.hasOwn(codecs, name)) return codecs[name] as ParquetCodec
  throw new ConnectError(`${key} must be one of ${Object.keys(codecs).join(', ')}, got ${name}`, {
    hint: `Set iceberg.tables.write-props.${key}.`,
  })
}
