import type { MessageField, MessageType, ScalarType } from '@naru/schemas/protobuf'
import { memoize } from '../memoize.ts'
import { parseFloat32 } from '../values/float32.ts'

/**
 * The fields that are set. A 64-bit integer is a bigint, an enum value a number, a repeated field
 * an array, and a map an array of entry messages.
 */
export type Message = Map<MessageField, unknown>

/** Indexes the fields of a message. Cached per type. */
export const fieldsOf = memoize(({ fields }: MessageType) => {
  const byName = new Map(fields.map((field) => [field.name, field]))
  // proto2 allows `a_b` next to `aB`. Such a message has its declared names in JSON too.
  const hasJsonNames = new Set(fields.map(({ jsonName }) => jsonName)).size === fields.length
  const keyed = fields.map(
    (field) => [hasJsonNames || field.isExtension ? field.jsonName : field.name, field] as const,
  )
  return {
    byName,
    byNumber: new Map(fields.map((field) => [field.number, field])),
    byJsonKey: new Map([...byName, ...keyed]),
    /** The JSON key of each field, in the order of their numbers. */
    printed: keyed.toSorted(([, a], [, b]) => a.number - b.number),
    required: fields.filter(({ isRequired }) => isRequired),
  }
})

export const isLong = (type: ScalarType) => type.endsWith('64')
export const isUnsigned = (type: ScalarType) => type.startsWith('uint') || type.startsWith('fixed')

/** The value of a field, or what readers assume if it is not set. */
export function fieldValue(message: Message, field: MessageField): unknown {
  return message.get(field) ?? (field.isRepeated ? [] : defaultOf(field))
}

export function defaultOf({ type, default: declared }: MessageField): unknown {
  if (typeof type !== 'string') {
    if (type.kind === 'message') return new Map()
    return Number(declared ?? type.numbers.values().next().value ?? 0)
  }
  if (type === 'string') return declared?.toString() ?? ''
  if (type === 'bytes') return declared ?? Buffer.alloc(0)
  if (type === 'bool') return declared === 1
  if (type === 'float') return parseFloat32(Number(declared ?? 0))
  return isLong(type) ? (declared ?? 0n) : Number(declared ?? 0)
}
