import { assert, DecodeError } from '@naru/base'
import type { Type } from '@naru/protocol'

/** An enum encoded as a one-byte ordinal. Append new names; never reorder them. */
export function enumeration<const N extends string>(names: readonly N[]): Type<N> {
  return {
    resolve: () => ({
      read(reader) {
        const ordinal = reader.int8()
        const name = names[ordinal]
        if (name === undefined)
          throw new DecodeError(`Invalid ordinal ${ordinal} for enum ${names.join(', ')}`)
        return name
      },
      write(writer, value) {
        const ordinal = names.indexOf(value)
        assert(ordinal >= 0, `Enum value must be one of ${names.join(', ')}, got ${value}`)
        writer.int8(ordinal)
      },
    }),
  }
}
