/** How the Avro codec represents values, for code that maps them to another model. */
export { defaultValueOf } from './datum-reader.ts'
export { logicalTypeOf } from './logical-types.ts'
export { type AvroUnion, branchesOf } from './unions.ts'
