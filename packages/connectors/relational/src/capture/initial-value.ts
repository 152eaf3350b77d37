/**
 * A column's initial value is what `ADD COLUMN` gave the existing rows, for which the log has no
 * changes. Connect takes it to be the schema's default. A parameter states it where that is wrong.
 */
import { type DataSchema, jsonReader, jsonWriter, parseJson, type Value } from '@naru/data'

const parameter = 'naru.initial.value'

/** The rows got values that the source cannot name, as from a volatile default. */
export const unknownValue = Symbol('unknown')

export type InitialValue = Value | typeof unknownValue

const plain = (schema: DataSchema) => ({ ...schema, optional: true, default: undefined })

export function formatInitialValue(schema: DataSchema, value: InitialValue): string {
  return value === unknownValue ? 'unknown' : jsonWriter(plain(schema))(value)
}

export function parseInitialValue(schema: DataSchema, text: string): InitialValue {
  return text === 'unknown' ? unknownValue : jsonReader(plain(schema))(parseJson(text))
}

/** Returns the schema itself if it already implies `initial`. */
export function withInitialValue(schema: DataSchema, initial: InitialValue): DataSchema {
  const text = formatInitialValue(schema, initial)
  if (text === formatInitialValue(schema, initialValueOf(schema))) return schema
  return { ...schema, parameters: { ...schema.parameters, [parameter]: text } }
}

/** @throws SerializationError if the parameter is not a value of the schema. */
export function initialValueOf(schema: DataSchema): InitialValue {
  const text = schema.parameters?.[parameter]
  return text === undefined ? (schema.default ?? null) : parseInitialValue(schema, text)
}
