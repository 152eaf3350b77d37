/**
 * A repeated field has no presence, so a null array would be read as an empty one. A flag beside
 * the field marks the null. Consumers that do not know the flag still find an empty array.
 */
import { fieldParameter, type MessageField } from '@naru/schemas/protobuf'
import type { Value } from '@naru/serdes'
import { getOwn, setOwn, toStruct } from '@naru/serdes/internal'
import { type Binding, bind, type Struct } from '../binding.ts'
import { protobufNames } from '../names.ts'

/** Maps the name of each flag of a message to that of its array. */
export function nullFlagsOf(fields: readonly MessageField[]): Map<string, string> {
  const arrays = new Set(fields.flatMap(({ name, isRepeated }) => (isRepeated ? name : [])))
  const flags = new Map<string, string>()
  for (const field of fields) {
    const array = field.type === 'bool' && fieldParameter(field, protobufNames.nullFlag)
    if (array && arrays.has(array)) flags.set(field.name, array)
  }
  return flags
}

/** Adds the flags to the binding of a message's other fields. They are not part of its struct. */
export function withNullFlags(binding: Binding, flags: ReadonlyMap<string, string>): Binding {
  if (flags.size === 0) return binding
  const { schema, read = (value) => value, write = (value) => value } = binding
  return bind(
    schema,
    (value: Value) => {
      const struct = { ...toStruct(value) } as Struct
      for (const [flag, array] of flags) {
        if (struct[flag] === true) setOwn(struct, array, null)
        delete struct[flag]
      }
      return read(struct)
    },
    (value: Value) => {
      const message = { ...toStruct(write(value)) } as Struct
      for (const [flag, array] of flags) setOwn(message, flag, getOwn(message, array) == null)
      return message
    },
  )
}
