/** The types of a file and its imports as data has them: with names and features resolved. */
import type { Option } from './model.ts'

type IntegerType = `${'int' | 'uint' | 'sint' | 'fixed' | 'sfixed'}${32 | 64}`
export type ScalarType = IntegerType | 'bool' | 'bytes' | 'double' | 'float' | 'string'

export interface EnumType {
  readonly kind: 'enum'
  readonly name: string
  readonly fullName: string
  readonly numbers: ReadonlyMap<string, number>
  /** The first name of each number. */
  readonly names: ReadonlyMap<number, string>
  /** Whether readers discard a number that the enum does not declare, as in proto2. */
  readonly isClosed: boolean
}

export interface MessageType {
  readonly kind: 'message'
  readonly name: string
  readonly fullName: string
  /** In declaration order, followed by the members of oneofs and by the extensions. */
  readonly fields: MessageField[]
  /** The nested messages, in the order of the message indexes in records. Groups come last. */
  readonly messages: MessageType[]
  /** Whether this is the body of a proto2 group. */
  isGroup?: boolean
  /** The full name, if this is a built-in type and not another message of the same name. */
  wellKnownName?: string
}

export interface MessageField {
  /** For an extension, its full name after a dot. */
  readonly name: string
  readonly jsonName: string
  readonly number: number
  /** For a map, the entry message, whose fields are the key and the value. */
  readonly type: ScalarType | EnumType | MessageType
  /** Also true for a map. */
  readonly isRepeated: boolean
  readonly isMap: boolean
  readonly isRequired: boolean
  readonly isExtension: boolean
  /** Whether the field is `optional` in proto3. */
  readonly isProto3Optional: boolean
  /** Whether an absent field differs from its zero value. */
  readonly hasPresence: boolean
  readonly isPacked: boolean
  /** Whether a message is encoded as a group. */
  readonly isDelimited: boolean
  readonly oneof: string | undefined
  /** The declared default. Integers are bigints, and booleans and enum values numbers. */
  readonly default: Buffer | bigint | number | undefined
  readonly options: readonly Option[]
}

export interface ResolvedFile {
  /** The file's own top-level messages, in declaration order. Groups come last. */
  readonly messages: readonly MessageType[]
  /** The messages of the file and its imports, by full name. */
  readonly types: ReadonlyMap<string, MessageType>
}

export const isMessageType = (type: MessageField['type']): type is MessageType =>
  typeof type !== 'string' && type.kind === 'message'

/** The key and value fields of a map. */
export const entryOf = ({ type }: MessageField) =>
  (type as MessageType).fields as [key: MessageField, value: MessageField]
