/** The syntax tree of a .proto file. */

/** A text format value: a string literal's bytes, a number or identifier, a list, or a message. */
export type Value = Buffer | string | Value[] | MessageValue
/** The key of an extension is its name in square brackets. */
export type MessageValue = Map<string, Value>

export interface Option {
  /** `(a.b).c` is `['[a.b]', 'c']`. */
  readonly path: readonly [string, ...string[]]
  readonly value: Value
}

export interface Declaration {
  readonly name: string
  readonly options: Option[]
}

export interface Numbered extends Declaration {
  readonly number: number
}

export interface Field extends Numbered {
  readonly label: string | undefined
  /** The type name as written; for a map, the type of its values. */
  readonly type: string
  readonly keyType?: string | undefined
  readonly group?: Message | undefined
}

export interface Oneof extends Declaration {
  readonly fields: Field[]
}

/** Inclusive. A single number has no end. */
export interface Range {
  readonly start: number
  readonly end: number | undefined
}

/** The ranges or names of one `reserved` statement. */
export type Reserved = readonly (Range | string)[]

export interface Enum extends Declaration {
  readonly kind: 'enum'
  readonly values: Numbered[]
  readonly reserved: Reserved[]
}

export interface Extend {
  readonly extendee: string
  readonly fields: Field[]
}

export interface Container {
  readonly options: Option[]
  readonly messages: Message[]
  readonly enums: Enum[]
  readonly extends: Extend[]
}

export interface Message extends Declaration, Container {
  readonly kind: 'message'
  readonly fields: Field[]
  readonly oneofs: Oneof[]
  readonly reserved: Reserved[]
  readonly extensions: { readonly ranges: Range[]; readonly options: Option[] }[]
}

export interface Payload {
  readonly type: string
  readonly isStream: boolean
}

export interface Method extends Declaration {
  readonly input: Payload
  readonly output: Payload
}

export interface Service extends Declaration {
  readonly methods: Method[]
}

export interface ProtoFile extends Container {
  readonly kind: 'file'
  /** `proto2`, `proto3` or the edition. */
  syntax: string | undefined
  package: string
  readonly imports: { readonly path: string; readonly modifier: string | undefined }[]
  readonly services: Service[]
}

export const edition = '2023'
export const maxFieldNumber = 2 ** 29 - 1
export const maxEnumNumber = 2 ** 31 - 1

/** Scalars with the same encoding can replace each other. */
export const scalarEncodings: ReadonlyMap<string, string> = new Map(
  Object.entries({
    varint: ['int32', 'int64', 'uint32', 'uint64', 'bool'],
    zigzag: ['sint32', 'sint64'],
    bytes: ['string', 'bytes'],
    fixed32: ['fixed32', 'sfixed32'],
    fixed64: ['fixed64', 'sfixed64'],
    float: ['float'],
    double: ['double'],
  }).flatMap(([encoding, types]) => types.map((type) => [type, encoding] as const)),
)

export const qualify = (scope: string, name: string) => (scope === '' ? name : `${scope}.${name}`)
export const listOf = (value: Value | undefined) =>
  Array.isArray(value) ? value : value === undefined ? [] : [value]

/** The default JSON name of a field. */
export const camelCase = (name: string) =>
  name.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase())
export const mapEntryName = (field: Field) => `${camelCase(`_${field.name}`)}Entry`

export function emptyMessage(name: string): Message {
  return {
    kind: 'message',
    name,
    options: [],
    messages: [],
    enums: [],
    extends: [],
    fields: [],
    oneofs: [],
    reserved: [],
    extensions: [],
  }
}

export function fieldsOf(message: Message): Field[] {
  return [...message.fields, ...message.oneofs.flatMap(({ fields }) => fields)]
}

/** The messages declared directly in a file or message, including the bodies of groups. */
export function messagesOf(parent: ProtoFile | Message): Message[] {
  const fields = parent.kind === 'message' ? fieldsOf(parent) : []
  const extensions = parent.extends.flatMap((extend) => extend.fields)
  return [...parent.messages, ...[...fields, ...extensions].flatMap(({ group }) => group ?? [])]
}

export function optionValue({ options }: Declaration, name: string): Value | undefined {
  return options.find(({ path }) => path.length === 1 && path[0] === name)?.value
}

export const isMapEntry = (message: Message) => optionValue(message, 'map_entry') === 'true'

/** `default` and `json_name` look like options, but are attributes of the field's descriptor. */
export const isPseudoOption = ({ path }: Option) => path[0] === 'default' || path[0] === 'json_name'
