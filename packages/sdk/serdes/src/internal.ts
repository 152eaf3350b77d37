/** For Naru's own packages. Not part of the public API: any release may change it. */

export { type CompiledSchema, compileSchema, sourceLength } from './compile.ts'
export { messageOf, mismatch } from './errors.ts'
export { flattenReferences } from './format.ts'
export { memoize } from './memoize.ts'
export { RecordCodec } from './record-codec.ts'
export { LoadingCache } from './registry/loading-cache.ts'
export { subjectName } from './subject-name.ts'
export { decimalFromBytes, decimalToBytes, maxDigits, toDecimal } from './values/decimal.ts'
export {
  getOwn,
  isStruct,
  setOwn,
  tagOf,
  toArray,
  toDouble,
  toFloat,
  toInt64,
  toStruct,
  toText,
} from './values/primitives.ts'
