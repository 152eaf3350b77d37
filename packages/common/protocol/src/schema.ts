/**
 * Declarative schemas for the Kafka wire format. A type is declared once for all versions of an API
 * and resolved into one codec per version, so decoding needs no version checks. Flexible versions
 * (KIP-482) use compact lengths and tagged fields.
 */
import { assert, ByteReader, ByteWriter, copyBytes, DecodeError } from '@naru/base'
import { maxStringBytes, type TopicId, topicIdFromBytes, topicIdToBytes } from '@naru/model'
import { BoundedReader } from './bounded-reader.ts'

/** Far above the tags that Kafka assigns in order. */
const extensionTag = 10_000

export interface Codec<T> {
  read(reader: ByteReader): T
  write(writer: ByteWriter, value: T): void
  /** Absent from hand-written codecs. */
  readonly shape?: Shape | undefined
}

type Scalar = `int${8 | 16 | 32 | 64}` | `uint${16 | 32}` | 'float64' | 'boolean' | 'uuid'

/** Describes the values of a codec, for tools that generate or inspect messages. */
export type Shape = { readonly isNullable?: boolean } & (
  | { readonly kind: Scalar | 'string' | 'bytes' }
  | { readonly kind: 'array'; readonly element: Codec<unknown> }
  | { readonly kind: 'struct'; readonly fields: readonly (Field | TaggedField)[] }
)

export interface Version {
  readonly version: number
  readonly isFlexible: boolean
  /** Set for messages written by clients, whose strings are limited to `maxStringBytes`. */
  readonly isClientInput?: boolean
}

/** `resolve` returns a version's codec, or the default value if that version lacks the field. */
export interface Type<T> {
  resolve(version: Version): Codec<T> | { readonly absent: T }
  /** Set for a tagged field. */
  readonly tag?: number
}

/** The TypeScript type of a wire type's values. */
export type ValueOf<Y> = Y extends Type<infer T> ? T : never

function scalar<T>(kind: Scalar, { read, write }: Codec<T>): Type<T> {
  const codec = { shape: { kind }, read, write }
  return { resolve: () => codec }
}

export const int8 = scalar<number>('int8', { read: (r) => r.int8(), write: (w, v) => w.int8(v) })
export const int16 = scalar<number>('int16', {
  read: (r) => r.int16(),
  write: (w, v) => w.int16(v),
})
export const uint16 = scalar<number>('uint16', {
  read: (r) => r.uint16(),
  write: (w, v) => w.uint16(v),
})
export const int32 = scalar<number>('int32', {
  read: (r) => r.int32(),
  write: (w, v) => w.int32(v),
})
export const uint32 = scalar<number>('uint32', {
  read: (r) => r.uint32(),
  write: (w, v) => w.uint32(v),
})
export const int64 = scalar<bigint>('int64', {
  read: (r) => r.int64(),
  write: (w, v) => w.int64(v),
})
export const float64 = scalar<number>('float64', {
  read: (r) => r.float64(),
  write: (w, v) => w.float64(v),
})
export const boolean = scalar<boolean>('boolean', {
  read: (r) => r.int8() !== 0,
  write: (w, v) => w.int8(v ? 1 : 0),
})
export const uuid = scalar<TopicId>('uuid', {
  read: (r) => topicIdFromBytes(r.bytes(16)),
  write(w, v) {
    const id = topicIdToBytes(v)
    assert(id.length === 16, `Topic id ${v} is not 16 bytes`)
    w.bytes(id)
  },
})

/** Returns -1 for null. Compact lengths are encoded as size + 1, with 0 for null. */
function readLength(reader: ByteReader, isFlexible: boolean, isShort: boolean): number {
  const length = isFlexible
    ? reader.unsignedVarint() - 1
    : isShort
      ? reader.int16()
      : reader.int32()
  if (length < -1) throw new DecodeError(`Length must be >= -1, got ${length}`)
  return length
}

function writeLength(
  writer: ByteWriter,
  length: number,
  { isFlexible, isShort }: { isFlexible: boolean; isShort: boolean },
): void {
  if (isFlexible) writer.unsignedVarint(length + 1)
  else if (isShort) writer.int16(length)
  else writer.int32(length)
}

/**
 * Reads a string that every response and record version can encode again. The size on the wire
 * does not guarantee that: each invalid UTF-8 byte decodes to U+FFFD, which takes three.
 */
export function readClientString(reader: ByteReader, length: number): string {
  if (length > maxStringBytes) throw new DecodeError(stringTooLong(length))
  const value = reader.utf8(length)
  const size = 3 * length > maxStringBytes ? Buffer.byteLength(value) : length
  if (size > maxStringBytes) throw new DecodeError(stringTooLong(size))
  return value
}

function stringTooLong(size: number): string {
  return `String must be at most ${maxStringBytes} bytes of UTF-8, got ${size}`
}

export const nullableString: Type<string | null> = {
  resolve: ({ isFlexible, isClientInput = false }) => ({
    shape: { kind: 'string', isNullable: true },
    read(reader) {
      const length = readLength(reader, isFlexible, true)
      if (length < 0) return null
      return isClientInput ? readClientString(reader, length) : reader.utf8(length)
    },
    write(writer, value) {
      const length = value === null ? -1 : Buffer.byteLength(value)
      if (isClientInput && length > maxStringBytes) throw new RangeError(stringTooLong(length))
      writeLength(writer, length, { isFlexible, isShort: true })
      if (value !== null) writer.utf8(value)
    },
  }),
}

const maxErrorMessageLength = 2_048

/** Truncated when written: a message may quote client input that fills a string on its own. */
export const errorMessage: Type<string | null> = {
  resolve(version) {
    const codec = requireCodec(nullableString, version)
    return {
      ...codec,
      write: (writer, value) => codec.write(writer, value?.slice(0, maxErrorMessageLength) ?? null),
    }
  },
}

function bytesType(decode: (view: Buffer) => Buffer): Type<Buffer | null> {
  return {
    resolve: ({ isFlexible }) => ({
      shape: { kind: 'bytes', isNullable: true },
      read(reader) {
        const length = readLength(reader, isFlexible, false)
        return length < 0 ? null : decode(reader.bytes(length))
      },
      write(writer, value) {
        writeLength(writer, value === null ? -1 : value.length, { isFlexible, isShort: false })
        if (value !== null) writer.reference(value)
      },
    }),
  }
}

/** Decoded as a copy, which may be kept without retaining its message. */
export const nullableBytes = bytesType(copyBytes)
/** Record batches in their on-disk format. Decoded as a view of the message. */
export const nullableRecords = bytesType((view) => view)

export const string: Type<string> = notNull(nullableString)
export const bytes: Type<Buffer> = notNull(nullableBytes)
export const records: Type<Buffer> = notNull(nullableRecords)

export function nullableArray<T>(inner: Type<T>): Type<T[] | null> {
  return {
    resolve(version) {
      const { isFlexible } = version
      const element = requireCodec(inner, version)
      return {
        shape: { kind: 'array', element, isNullable: true },
        read(reader) {
          const length = readLength(reader, isFlexible, false)
          if (length < 0) return null
          // Every element takes at least one byte, so reject a larger count before allocating.
          if (length > reader.remaining)
            throw new DecodeError(
              `Array of ${length} elements exceeds the ${reader.remaining} remaining bytes`,
            )
          BoundedReader.countElements(reader, length)
          const values: T[] = []
          for (let i = 0; i < length; i++) values.push(element.read(reader))
          return values
        },
        write(writer, values) {
          writeLength(writer, values === null ? -1 : values.length, { isFlexible, isShort: false })
          if (values !== null) for (const value of values) element.write(writer, value)
        },
      }
    },
  }
}

export function array<T>(inner: Type<T>): Type<T[]> {
  return notNull(nullableArray(inner))
}

/** Collects the elements of an array, and encodes each as it is added. */
export interface ArrayBuilder<T> {
  /** The value for the message. Neither the array nor its elements may be changed. */
  readonly values: T[]
  push(value: T): void
}

/**
 * An array that may be too large to encode in one step. Writing the `values` of a builder for the
 * same version only copies bytes.
 */
export function incrementalArray<T>(inner: Type<T>) {
  const encodings = new WeakMap<T[], { readonly version: number; readonly writer: ByteWriter }>()
  const elements: Codec<T>[] = []
  return {
    builder(version: Version): ArrayBuilder<T> {
      elements[version.version] ??= requireCodec(inner, version)
      const element = elements[version.version] as Codec<T>
      const values: T[] = []
      const writer = new ByteWriter(64)
      encodings.set(values, { version: version.version, writer })
      return {
        values,
        push(value) {
          values.push(value)
          element.write(writer, value)
        },
      }
    },
    resolve(version: Version): Codec<T[]> {
      const codec = requireCodec(array(inner), version)
      return {
        ...codec,
        write(writer, values) {
          const encoding = encodings.get(values)
          if (encoding?.version !== version.version) return codec.write(writer, values)
          writeLength(writer, values.length, { isFlexible: version.isFlexible, isShort: false })
          for (const chunk of encoding.writer.finishChunks()) writer.reference(chunk)
        },
      }
    },
  }
}

/**
 * A response that ends with an array that may be too large to decode in one step. The `elements`
 * are decoded as they are iterated, which is possible once and may throw a DecodeError. The tagged
 * fields of the response are ignored, so `head` must have neither those nor strings or arrays.
 */
export function withLazyArray<F extends Fields, T>(
  head: F,
  inner: Type<T>,
): Type<StructOf<F> & { elements: Iterable<T> }> {
  return {
    resolve(version) {
      const headCodec = requireCodec(struct(head), { ...version, isFlexible: false })
      const element = requireCodec(inner, version)
      function* readElements(reader: ByteReader): Generator<T> {
        const length = readLength(reader, version.isFlexible, false)
        for (let i = 0; i < length; i++) yield element.read(reader)
      }
      return {
        read: (reader) => ({
          ...headCodec.read(reader),
          elements: readElements(new ByteReader(reader.bytes(reader.remaining))),
        }),
        write() {
          throw new TypeError('A lazy array cannot be encoded')
        },
      }
    },
  }
}

function notNull<T>(type: Type<T | null>): Type<T> {
  return {
    resolve(version) {
      const codec = requireCodec(type, version)
      return {
        shape: codec.shape && { ...codec.shape, isNullable: false },
        read(reader) {
          const value = codec.read(reader)
          if (value === null) throw new DecodeError('Non-nullable field was serialized as null')
          return value
        },
        write: (writer, value) => codec.write(writer, value),
      }
    },
  }
}

/** The field may be null from version `from` on; a null before is malformed. */
export function nullableSince<T>(from: number, type: Type<T | null>): Type<T | null> {
  const strict = notNull(type)
  return { resolve: (version) => (version.version >= from ? type : strict).resolve(version) }
}

/** The field exists from version `from` on; before, its value is `absent`. */
export function since<T>(from: number, type: Type<T>, absent: T): Type<T> {
  freezeDefault(absent)
  return { resolve: (version) => (version.version >= from ? type.resolve(version) : { absent }) }
}

/** The field exists up to version `to`. */
export function until<T>(to: number, type: Type<T>, absent: T): Type<T> {
  freezeDefault(absent)
  return { resolve: (version) => (version.version <= to ? type.resolve(version) : { absent }) }
}

/** Default values are shared between messages and must be immutable. */
function freezeDefault(absent: unknown): void {
  if (Array.isArray(absent)) Object.freeze(absent)
}

/** The field exists from version `from` up to version `to`. */
export function between<T>(from: number, to: number, type: Type<T>, absent: T): Type<T> {
  return since(from, until(to, type, absent), absent)
}

/** A tagged field that decodes as null when absent. Used for structs, which have no default. */
export function taggedOptional<T>(tag: number, from: number, type: Type<T>): Type<T | null> {
  return tagged<T | null>(tag, from, type as Type<T | null>, null)
}

/** A tagged field since version `from`. It is omitted when it has its default value. */
export function tagged<T>(tag: number, from: number, type: Type<T>, absent: T): Type<T> {
  return { tag, ...since(from, type, absent) }
}

export interface Extension<T> extends Type<T | undefined> {
  readonly isExtension: true
}

/** An optional field that only Naru knows. Kafka and its clients skip it, like any unknown tag. */
export function extension<T>(type: Type<T>): Extension<T> {
  const field = tagged(extensionTag, 0, type as Type<T | undefined>, undefined)
  return { ...field, isExtension: true }
}

/** A struct preceded by a presence byte, which is -1 for null. */
export function nullableStruct<T>(inner: Type<T>): Type<T | null> {
  return {
    resolve(version) {
      const codec = requireCodec(inner, version)
      return {
        shape: codec.shape && { ...codec.shape, isNullable: true },
        read: (reader) => (reader.int8() < 0 ? null : codec.read(reader)),
        write(writer, value) {
          writer.int8(value === null ? -1 : 1)
          if (value !== null) codec.write(writer, value)
        },
      }
    },
  }
}

function requireCodec<T>(type: Type<T>, version: Version): Codec<T> {
  const resolved = type.resolve(version)
  if ('absent' in resolved) throw new TypeError('Only a field of a struct can be absent')
  return resolved
}

type Fields = Record<string, Type<unknown>>
type ValuesOf<F> = { -readonly [K in keyof F]: ValueOf<F[K]> }
type ExtensionsOf<F> = { [K in keyof F]: F[K] extends Extension<unknown> ? K : never }[keyof F]
type StructOf<F extends Fields> = [ExtensionsOf<F>] extends [never]
  ? ValuesOf<F>
  : ValuesOf<Omit<F, ExtensionsOf<F>>> & Partial<ValuesOf<Pick<F, ExtensionsOf<F>>>>

interface Field {
  readonly name: string
  readonly codec: Codec<unknown>
}

/** A field that is initialized with its default instead of being read from the wire. */
interface AbsentField {
  readonly name: string
  readonly absent: unknown
}

interface TaggedField extends Field, AbsentField {
  readonly tag: number
}

/** Fields in wire order. In flexible versions a section of tagged fields ends the struct. */
export function struct<F extends Fields>(fields: F): Type<StructOf<F>> {
  return {
    resolve(version) {
      const plainFields: Field[] = []
      const taggedFields: TaggedField[] = []
      const absentFields: AbsentField[] = []
      for (const [name, type] of Object.entries(fields)) {
        const resolved = type.resolve(version)
        if ('absent' in resolved) absentFields.push({ name, absent: resolved.absent })
        else if (type.tag === undefined) plainFields.push({ name, codec: resolved })
        else {
          const absent = defaultOf(type)
          if (absent !== undefined) absentFields.push({ name, absent })
          taggedFields.push({ name, codec: resolved, tag: type.tag, absent })
        }
      }
      taggedFields.sort((a, b) => a.tag - b.tag)
      const parts = { plainFields, absentFields, taggedFields }
      return structCodec(parts, version.isFlexible) as Codec<StructOf<F>>
    },
  }
}

function defaultOf(type: Type<unknown>): unknown {
  const resolved = type.resolve({ version: -1, isFlexible: true })
  return 'absent' in resolved ? resolved.absent : undefined
}

function structCodec(
  parts: {
    plainFields: readonly Field[]
    absentFields: readonly AbsentField[]
    taggedFields: readonly TaggedField[]
  },
  isFlexible: boolean,
): Codec<Record<string, unknown>> {
  const { plainFields, absentFields, taggedFields } = parts
  return {
    shape: { kind: 'struct', fields: [...plainFields, ...taggedFields] },
    read(reader) {
      // Assigning field by field takes two thirds of the time of copying a template.
      const value: Record<string, unknown> = {}
      for (const field of plainFields) value[field.name] = field.codec.read(reader)
      for (const field of absentFields) value[field.name] = field.absent
      if (isFlexible) readTagged(reader, taggedFields, value)
      return value
    },
    write(writer, value) {
      for (const field of plainFields) field.codec.write(writer, value[field.name])
      if (isFlexible) writeTagged(writer, taggedFields, value)
    },
  }
}

function readTagged(
  reader: ByteReader,
  fields: readonly TaggedField[],
  value: Record<string, unknown>,
): void {
  const count = reader.unsignedVarint()
  BoundedReader.countElements(reader, count)
  let previousTag = -1
  for (let i = 0; i < count; i++) {
    const tag = reader.unsignedVarint()
    if (tag <= previousTag)
      throw new DecodeError(`Tags must be in ascending order, got ${tag} after ${previousTag}`)
    previousTag = tag
    const size = reader.unsignedVarint()
    const end = reader.position + size
    const field = fields.find((candidate) => candidate.tag === tag)
    if (field === undefined) reader.advance(size)
    else value[field.name] = field.codec.read(reader)
    if (reader.position !== end)
      throw new DecodeError(`Tagged field ${tag} does not match its declared size of ${size} bytes`)
  }
}

function writeTagged(
  writer: ByteWriter,
  fields: readonly TaggedField[],
  value: Record<string, unknown>,
): void {
  if (fields.length === 0) {
    writer.unsignedVarint(0)
    return
  }
  const nonDefault = fields.filter((field) => !isDefault(value[field.name], field.absent))
  writer.unsignedVarint(nonDefault.length)
  for (const field of nonDefault) {
    const content = writer.nested()
    field.codec.write(content, value[field.name])
    const encoded = content.finish()
    writer.unsignedVarint(field.tag)
    writer.unsignedVarint(encoded.length)
    writer.bytes(encoded)
  }
}

function isDefault(value: unknown, absent: unknown): boolean {
  if (value === undefined || value === absent) return true
  return Array.isArray(value) && Array.isArray(absent) && value.length === 0 && absent.length === 0
}
