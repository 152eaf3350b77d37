/** Avro and Parquet files without the mapping of records, for a sink that has its own schemas. */
export type { SchemaElement } from 'hyparquet-writer'
export { containerBlock, containerHeader } from './formats/avro.ts'
export { type ParquetCodec, ParquetFile, type ParquetRowGroup } from './formats/parquet-file.ts'
export { readContainer } from './restore/avro-reader.ts'
export { parquetDecompressors } from './restore/parquet-reader.ts'
