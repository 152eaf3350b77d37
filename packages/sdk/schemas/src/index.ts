export type { AvroSchema } from './avro/schema.ts'
export { checkCompatibility, diffSchemas } from './compatibility.ts'
export { limits as schemaLimits } from './limits.ts'
export { formatSchema, type ParsedSchema, parseSchema } from './parse.ts'
export type {
  CompatibilityConfig,
  CompatibilityLevel,
  CompatibilityPolicy,
  Difference,
  Incompatibility,
  ResolvedReference,
  SchemaSource,
  SchemaType,
} from './types.ts'
export {
  compatibilityLevels,
  compatibilityPolicies,
  InvalidSchemaError,
  schemaTypes,
} from './types.ts'
