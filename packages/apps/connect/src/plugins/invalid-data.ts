import { SchemaRegistryError } from '@naru/serdes'
import { ReadRulesError } from '@naru/serdes/internal'

/** By name, because a plugin may have its own copy of the libraries. */
const dataErrors: readonly string[] = ['DataError', 'SerializationError', 'SchemaError']

/** The registry has no such schema, or rejects a record's schema as incompatible or invalid. */
const schemaErrorCodes: readonly (number | undefined)[] = [40403, 409, 40901, 42201]

/** Whether the error of a converter or a transform proves that the record is at fault. */
export function isInvalidData(error: unknown): error is Error {
  if (error instanceof SchemaRegistryError) return schemaErrorCodes.includes(error.errorCode)
  // A dead letter would show what the rules hide.
  if (error instanceof ReadRulesError) return false
  return error instanceof Error && dataErrors.includes(error.name)
}
