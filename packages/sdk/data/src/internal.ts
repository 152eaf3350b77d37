/** For Naru's own packages. Not part of the public API: any release may change it. */

export { getOwn, memoize, parseFloat32, setOwn, shortestFloat32 } from '@naru/serdes/internal'
export {
  type Bson,
  type BsonDocument,
  type BsonField,
  type BsonScalar,
  bsonDocument,
  bsonField,
  bsonInteger,
  debeziumLayout,
  fromJsonFields,
  isBson,
  type JsonForm,
  maxBsonDepth,
  parseExtendedJson,
  scalarToData,
  schemaCache,
  stringifyExtendedJson,
  structToData,
  type TypedValue,
} from './bson/index.ts'
export { rawHeaderSchema } from './converters/header-converter.ts'
export {
  aliasesOf,
  isOneof,
  isUnion,
  logicalTypeNameOf,
  membersOf,
  traceField,
} from './formats/evolution.ts'
export { fromEnvelopeSchema, toEnvelopeSchema } from './json/envelope-schema.ts'
export { compileTimePattern, type TimePattern } from './time-patterns/patterns.ts'
export { type TimeZone, timeZoneOf } from './time-patterns/zones.ts'
export { displayText } from './values/display.ts'
export { type FieldsOf, foldName, HiddenFields } from './values/hidden-fields.ts'
export { formatDecimal, formatFloat32, formatFloat64 } from './values/numbers.ts'
export { civilDateOf, hasSubMillis, timeCounts } from './values/time.ts'
export {
  convertTime,
  countUnitOf,
  floorDivide,
  nanosOf,
  nanosPerUnit,
  plainTimeAt,
  semanticTimeOf,
  type TimeUnit,
  temporalNanosOf,
  timeUnitOf,
} from './values/time-units.ts'
export { formatVariableDecimal, isVariableDecimal } from './values/variable-decimal.ts'
