import { type Json, JsonNumber, unexpected } from '../json.ts'
import type { Budget } from '../limits.ts'
import { type AvroRecord, type AvroType, typeName } from './model.ts'

export function validateDefaults(record: AvroRecord, budget: Budget): void {
  for (const { name, type, default: value } of record.fields.values()) {
    if (value !== undefined && !isValid(type, value, budget)) {
      const expected = (type.kind === 'union' ? type.branches : [type]).map(typeName).join(' or ')
      unexpected(`The default of ${record.name}.${name}`, `a valid ${expected}`, value)
    }
  }
}

/** As permissive as Avro's Java library, so that schemas accepted elsewhere can be imported. */
function isValid(type: AvroType, value: Json | undefined, budget: Budget): boolean {
  const matches = (inner: AvroType, item: Json | undefined) =>
    budget.nested(() => isValid(inner, item, budget))
  switch (type.kind) {
    case 'null':
      return value === null
    case 'boolean':
      return typeof value === 'boolean'
    case 'int':
    case 'long': {
      const integer =
        value instanceof JsonNumber && value.text.length <= 20 ? value.integer : undefined
      return (
        integer !== undefined && BigInt.asIntN(type.kind === 'int' ? 32 : 64, integer) === integer
      )
    }
    case 'float':
    case 'double':
      if (typeof value !== 'string') return value instanceof JsonNumber
      return /^(NaN|-?Infinity|-?\d+(\.\d+)?([eE][+-]?\d+)?)$/.test(budget.text(value))
    case 'bytes':
    case 'string':
    case 'fixed':
    case 'enum':
      return typeof value === 'string'
    case 'array':
      return Array.isArray(value) && value.every((item) => matches(type.element, item))
    case 'map':
      return value instanceof Map && value.values().every((item) => matches(type.element, item))
    case 'union':
      return type.branches.some((branch) => matches(branch, value))
    case 'record':
      return (
        value instanceof Map &&
        type.fields
          .values()
          .every((field) =>
            matches(field.type, value.has(field.name) ? value.get(field.name) : field.default),
          )
      )
  }
}
