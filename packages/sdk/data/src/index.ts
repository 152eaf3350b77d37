export {
  Decimal,
  parseJson,
  SchemaError,
  SerializationError,
  stringifyJson,
  Temporal,
  type Value,
} from '@naru/serdes'
export { decimalFromBytes as fromUnscaledBytes, isStruct } from '@naru/serdes/internal'
export { type Converter, nullData, type SyncConverter } from './converters/converter.ts'
export { simpleHeaderConverter } from './converters/header-converter.ts'
export { type JsonConverterOptions, jsonConverter } from './converters/json-converter.ts'
export {
  RegistryConverter,
  type RegistryConverterOptions,
} from './converters/registry-converter.ts'
export {
  booleanConverter,
  byteArrayConverter,
  numberConverter,
  stringConverter,
  type TextEncoding,
} from './converters/scalar-converters.ts'
export { compileDataCodec, type DataCodec, type DataCodecOptions } from './formats/data-codec.ts'
export { toFormatSchema } from './formats/format-schema.ts'
export type { MappingOptions } from './formats/options.ts'
export { jsonReader } from './json/reader.ts'
export { type JsonOptions, jsonWriter } from './json/writer.ts'
export type * from './schema.ts'
export { optional, schemasEqual } from './schemas.ts'
export { withInferredSchema } from './values/infer.ts'
export { toUnscaledBytes } from './values/numbers.ts'
export { fromEpochDays, fromMillisOfDay, toEpochDays, toMillisOfDay } from './values/time.ts'
export { hasType, validateValue } from './values/validate.ts'
