import { SerializationError } from '@naru/serdes'
import { messageOf } from '@naru/serdes/internal'

/** The error of a child, as seen from its parent. Paths are built only on failure. */
export function errorAt(step: string | number, error: unknown): SerializationError {
  const { reason, path } = toSerializationError(error)
  return new SerializationError(reason, [step, ...path])
}

function toSerializationError(cause: unknown): SerializationError {
  if (cause instanceof SerializationError) return cause
  return new SerializationError(messageOf(cause), [], { cause })
}

/** Reports every failure of a conversion as a `SerializationError`. */
export function reporting<I, O>(convert: (input: I) => O): (input: I) => O {
  return (input) => {
    try {
      return convert(input)
    } catch (error) {
      throw toSerializationError(error)
    }
  }
}

export function convertAt<I, O>(step: string | number, convert: (input: I) => O, input: I): O {
  try {
    return convert(input)
  } catch (error) {
    throw errorAt(step, error)
  }
}
