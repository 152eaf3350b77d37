/** For Naru's own packages. Not part of the public API: any release may change it. */

export { type CompiledSchema, compileSchema, sourceLength } from './compile.ts'
export { messageOf, mismatch } from './errors.ts'
export { memoize } from './memoize.ts'
export { RecordCodec } from './record-codec.ts'
export { contextOf, qualifySubject } from './registry/contexts.ts'
export { LoadingCache } from './registry/loading-cache.ts'
export { ReadRulesError } from './registry/rules.ts'
export { hasSchemaIdHeader, schemaIdHeaderName, withPrefix } from './schema-id-header.ts'
export { subjectName } from './subject-name.ts'
export { decimalFromBytes, decimalToBytes, maxDigits, toDecimal } from './values/decimal.ts'
export { parseFloat32, shortestFloat32 } from './values/float32.ts'
export {
  fromBase64,
  getOwn,
  isStruct,
  setOwn,
  tagOf,
  toArray,
  toDouble,
  toFloat,
  toFloat64,
  toInt64,
  toStruct,
  toText,
} from './values/primitives.ts'
export {
  cacheKeyOf,
  detectWriterSchema,
  fetchSchema,
  type SchemaLocator,
  writerSchemaOf,
} from './writer-schema.ts'
