/** The conversions that the codecs share, for code that maps their values to another model. */
export { messageOf, mismatch } from '../errors.ts'
export { flattenReferences } from '../format.ts'
export { memoize } from '../memoize.ts'
export { decimalFromBytes, decimalToBytes, maxDigits, toDecimal } from './decimal.ts'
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
} from './primitives.ts'
