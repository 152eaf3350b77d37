export { resolveType } from './analyzer/type-syntax.ts'
export {
  applyCommand,
  type Catalog,
  emptyCatalog,
  type PersistentQuery,
} from './catalog/catalog.ts'
export { type Column, type Format, formatColumns, type Source } from './catalog/source.ts'
export { upstreamOf } from './catalog/upstream.ts'
export {
  type CompiledQuery,
  compilePersistentQuery,
  compilePushQuery,
} from './engine/compile-query.ts'
export { insertedRecords } from './engine/insert-values.ts'
export type { Environment, StatementPlan } from './engine/plan.ts'
export { changesCatalog, planStatement } from './engine/plan-statement.ts'
export { compileRowQuery } from './engine/row-query.ts'
export { type ErrorCode, EvaluationError, SqlError } from './errors.ts'
export type { Payload } from './formats/capabilities.ts'
export { payloadsOf } from './formats/row-serde.ts'
export { generateSchema } from './formats/schemas.ts'
export { builtInFunctions } from './functions/built-in.ts'
export type { FunctionDefinition, FunctionRegistry } from './functions/definition.ts'
export { functionsPage } from './functions/reference.ts'
export { parseScript } from './parser/parse.ts'
export { explain } from './plan/explain.ts'
export { sqlServer } from './server/service.ts'
export type { ProcessingLogEntry } from './topology/runtime.ts'
export { formatType, type SqlType } from './types/sql-type.ts'
export type { Row, SqlValue } from './types/value.ts'
