/** The Avro type model, for code that reads and writes data. */
export { printJson } from '../json.ts'
export { kindsMatch, namesMatch } from './compare.ts'
export { type AvroEnum, type AvroField, type AvroRecord, type AvroType, typeName } from './model.ts'
