import { getOrCreate } from '../collections.ts'
import { Budget, invalid, limits } from '../limits.ts'
import { builtInSymbols, type LinkedFile } from './linker.ts'
import {
  camelCase,
  type Enum,
  edition,
  type Field,
  listOf,
  type Message,
  messagesOf,
  type Option,
  optionValue,
  type ProtoFile,
  qualify,
  scalarEncodings,
  type Value,
} from './model.ts'
import type { EnumType, MessageField, MessageType, ResolvedFile, ScalarType } from './resolved.ts'
import type { Symbols, TypeSymbol } from './symbols.ts'
import { scalarValue } from './wire.ts'

/** What each feature is in proto2, in proto3, and in edition 2023 unless an option overrides it. */
const featureDefaults = {
  enum_type: ['CLOSED', 'OPEN', 'OPEN'],
  field_presence: ['EXPLICIT', 'IMPLICIT', 'EXPLICIT'],
  message_encoding: ['LENGTH_PREFIXED', 'LENGTH_PREFIXED', 'LENGTH_PREFIXED'],
  repeated_field_encoding: ['EXPANDED', 'PACKED', 'PACKED'],
} as const

/** Where a field or type is declared. */
interface Site {
  readonly file: ProtoFile
  readonly scope: string
}

let builtIns: ReadonlyMap<string, MessageType> | undefined

/** The built-in messages that have a JSON form or a value type of their own, by full name. */
export function wellKnownTypes(): ReadonlyMap<string, MessageType> {
  if (builtIns !== undefined) return builtIns
  const types = new Resolver(builtInSymbols()).resolve()
  for (const type of types.values()) type.wellKnownName = type.fullName
  builtIns = types
  return types
}

/** @throws InvalidSchemaError if a field has an undefined type. */
export function resolveFile({ file, symbols }: LinkedFile): ResolvedFile {
  const types = new Resolver(symbols).resolve()
  for (const [name, builtIn] of wellKnownTypes()) {
    const type = types.get(name)
    if (type && signatureOf(type) === signatureOf(builtIn)) type.wellKnownName = name
  }
  return { messages: childrenOf(file, file.package, types), types }
}

/** A parameter of Confluent's `field_meta` option. */
export function fieldParameter({ options }: MessageField, key: string): string | undefined {
  const entry = valuesAt(options, ['[confluent.field_meta]', 'params'])
    .filter((value) => value instanceof Map)
    .find((value) => String(value.get('key')) === key)
  return entry?.get('value')?.toString()
}

class Resolver {
  readonly #symbols: Symbols
  readonly #budget = new Budget(limits.maxStepsPerSubject)
  readonly #messages = new Map<string, MessageType>()
  readonly #enums = new Map<string, EnumType>()

  constructor(symbols: Symbols) {
    this.#symbols = symbols
  }

  resolve(): Map<string, MessageType> {
    for (const symbol of this.#symbols.types()) {
      if (symbol.node.kind === 'message') this.#addFields(symbol, symbol.node)
    }
    for (const extension of this.#symbols.extensions()) {
      const { key, field, extendee, scope } = extension
      const target = this.#symbols.type(extendee, scope, this.#budget)
      this.#messages.get(target?.fullName ?? '')?.fields.push({
        ...this.#field(field, extension),
        name: `.${key.slice(1, -1)}`,
        jsonName: key,
        isExtension: true,
        hasPresence: field.label !== 'repeated',
      })
    }
    for (const { node, fullName } of this.#symbols.types()) {
      if (node.kind !== 'message') continue
      const { messages } = this.#message(node, fullName)
      for (const child of childrenOf(node, fullName, this.#messages)) messages.push(child)
    }
    return this.#messages
  }

  #addFields({ file, fullName, entry }: TypeSymbol, node: Message): void {
    const site = { file, scope: fullName }
    const { fields } = this.#message(node, fullName)
    for (const field of node.fields) {
      const resolved = this.#field(field, site)
      // Features do not change how the entries of a map are encoded.
      const overrides = { isDelimited: false, isRequired: false, hasPresence: true }
      fields.push(entry ? { ...resolved, ...overrides } : resolved)
    }
    for (const { name, fields: members } of node.oneofs) {
      for (const field of members) {
        fields.push({ ...this.#field(field, site), oneof: name, hasPresence: true })
      }
    }
  }

  #field(field: Field, site: Site): MessageField {
    const { name, number, label, options } = field
    const symbol = this.#symbols.typeOf(field, site.scope, this.#budget)
    if (!symbol && !scalarEncodings.has(field.type)) {
      invalid(`Undefined type ${field.type} in ${site.scope || 'the file'}: define or import it`)
    }
    const feature = (key: keyof typeof featureDefaults) => this.#feature(key, options, site)
    const isMessage = symbol?.node.kind === 'message'
    const isRepeated = label === 'repeated' || field.keyType !== undefined
    const isMap = isRepeated && symbol?.entry?.length === 2
    const presence = isRepeated ? undefined : feature('field_presence')
    const packed = optionValue(field, 'packed')
    const isPackable = isRepeated && !isMessage && scalarEncodings.get(field.type) !== 'bytes'
    const fallback = optionValue(field, 'default')
    const isDeclaredOptional = label !== undefined || fallback !== undefined
    const jsonName = optionValue(field, 'json_name')
    return {
      name,
      jsonName: Buffer.isBuffer(jsonName) ? jsonName.toString() : camelCase(name),
      number,
      type: symbol ? this.#type(symbol) : (field.type as ScalarType),
      isRepeated,
      isMap,
      isRequired: label === 'required' || presence === 'LEGACY_REQUIRED',
      isExtension: false,
      isProto3Optional: label === 'optional' && site.file.syntax === 'proto3',
      hasPresence: !isRepeated && (isMessage || isDeclaredOptional || presence !== 'IMPLICIT'),
      isPacked:
        isPackable &&
        (packed === undefined
          ? feature('repeated_field_encoding') === 'PACKED'
          : packed === 'true'),
      isDelimited:
        field.group !== undefined ||
        (isMessage && !isMap && feature('message_encoding') === 'DELIMITED'),
      oneof: undefined,
      default:
        fallback === undefined || isMessage
          ? undefined
          : scalarValue((symbol?.node as Enum | undefined) ?? field.type, fallback, this.#budget),
      options,
    }
  }

  #type({ node, fullName, file }: TypeSymbol): MessageType | EnumType {
    if (node.kind === 'message') return this.#message(node, fullName)
    return getOrCreate(this.#enums, fullName, () => ({
      kind: 'enum',
      name: node.name,
      fullName,
      numbers: new Map(node.values.map(({ name, number }) => [name, number])),
      names: new Map(node.values.toReversed().map(({ name, number }) => [number, name])),
      isClosed: this.#feature('enum_type', [], { file, scope: fullName }) === 'CLOSED',
    }))
  }

  #message({ name }: Message, fullName: string): MessageType {
    return getOrCreate(this.#messages, fullName, () => ({
      kind: 'message',
      name,
      fullName,
      fields: [],
      messages: [],
    }))
  }

  /** The innermost declaration that sets a feature determines it. */
  #feature(key: keyof typeof featureDefaults, own: readonly Option[], site: Site): string {
    const { file, scope } = site
    const [proto2, proto3, fallback] = featureDefaults[key]
    if (file.syntax !== edition) return file.syntax === 'proto3' ? proto3 : proto2
    const levels = [own]
    for (let end = scope.length; end > file.package.length; end = scope.lastIndexOf('.', end - 1)) {
      levels.push(
        this.#symbols.type(`.${scope.slice(0, end)}`, '', this.#budget)?.node.options ?? [],
      )
    }
    const options = [...levels.flat(), ...file.options]
    this.#budget.spend(options.length)
    return String(valuesAt(options, ['features', key])[0] ?? fallback)
  }
}

/** The values of `a.b`, whether they are written as `a.b = 1` or as `a = { b: 1 }`. */
function valuesAt(options: readonly Option[], [outer, inner]: [string, string]): Value[] {
  return options.flatMap(({ path, value }) => {
    if (path[0].replace('[.', '[') !== outer) return []
    if (path.length === 1) return value instanceof Map ? listOf(value.get(inner)) : []
    return path.length === 2 && path[1] === inner ? listOf(value) : []
  })
}

function childrenOf(
  parent: ProtoFile | Message,
  scope: string,
  types: ReadonlyMap<string, MessageType>,
): MessageType[] {
  return messagesOf(parent).flatMap(({ name }, index) => {
    const type = types.get(qualify(scope, name))
    if (type !== undefined && index >= parent.messages.length) type.isGroup = true
    return type ?? []
  })
}

function signatureOf({ fields }: MessageType): string {
  const describe = ({ number, name, isRepeated, type }: MessageField) =>
    [number, name, isRepeated, typeof type === 'string' ? type : type.fullName].join()
  return fields.map(describe).sort().join(';')
}
