export {
  Decimal,
  parseJson,
  SchemaError,
  SerializationError,
  stringifyJson,
  Temporal,
  type Value,
} from '@naru/serdes'
export {
  decimalFromBytes as fromUnscaledBytes,
  getOwn,
  isStruct,
  memoize,
  setOwn,
} from '@naru/serdes/values'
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
export { type PreparationOptions, prepare as prepareForFormat } from './formats/prepare.ts'
export { jsonReader } from './json/reader.ts'
export { type JsonOptions, jsonWriter } from './json/writer.ts'
export type * from './schema.ts'
export { optional, schemasEqual } from './schemas.ts'
export { compileTimePattern, type TimePattern } from './time-patterns/patterns.ts'
export { type TimeZone, timeZoneOf } from './time-patterns/zones.ts'
export { displayText } from './values/display.ts'
export { withInferredSchema } from './values/infer.ts'
export {
  formatDecimal,
  formatFloat32,
  formatFloat64,
  toUnscaledBytes,
} from './values/numbers.ts'
export {
  fromEpochDays,
  fromMillisOfDay,
  timeCounts,
  toEpochDays,
  toMillisOfDay,
} from './values/time.ts'
export { hasType, validateValue } from './values/validate.ts'
