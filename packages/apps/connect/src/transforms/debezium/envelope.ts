import { isStruct, type SchemaAndValue } from '@naru/data'
import { type Path, schemaAt, valueAt } from '../structs.ts'

/** Whether a value is a change event, rather than, say, a heartbeat. */
export function isEnvelope({ schema, value }: SchemaAndValue): boolean {
  if (schema !== null) return schema.name?.endsWith('.Envelope') ?? false
  return (
    isStruct(value) && 'op' in value && 'source' in value && ('after' in value || 'before' in value)
  )
}

export function dataAt({ schema, value }: SchemaAndValue, path: Path): SchemaAndValue {
  return { schema: schema && schemaAt(schema, path), value: valueAt(value, path) }
}
