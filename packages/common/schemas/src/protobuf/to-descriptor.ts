import { indexBy } from '../collections.ts'
import { Budget } from '../limits.ts'
import type { LinkedFile } from './linker.ts'
import { escapeBytes, normalizeLiteral } from './literals.ts'
import {
  camelCase,
  type Declaration,
  type Enum,
  edition,
  type Field,
  fieldsOf,
  isPseudoOption,
  type Message,
  type MessageValue,
  messagesOf,
  type Option,
  optionValue,
  type ProtoFile,
  qualify,
  type Range,
  type Reserved,
  type Service,
  scalarEncodings,
  type Value,
} from './model.ts'
import { mergeOptions, type OptionTarget } from './options.ts'
import { mapEntriesOf } from './symbols.ts'
import { encodeDescriptor } from './wire.ts'

interface Context extends LinkedFile {
  readonly budget: Budget
  readonly scope: string
}

type Attributes = Record<string, Value | number | boolean | undefined>

/** Encodes a `FileDescriptorProto`. Like Confluent's, it is named `default`. */
export function toDescriptor({ file, symbols }: LinkedFile): Buffer {
  const context = { file, symbols, budget: new Budget(), scope: file.package }
  const imports = [...indexBy(file.imports, ({ path }) => path).values()]
  const indexesOf = (kind: string) =>
    imports.flatMap(({ modifier }, index) => (modifier === kind ? String(index) : []))
  const descriptor = build({
    name: text('default'),
    package: text(file.package),
    dependency: imports.map(({ path }) => Buffer.from(path)),
    message_type: messagesOf(file).map((element) => message(element, context)),
    enum_type: file.enums.map((element) => enumeration(element, context)),
    service: file.services.map((element) => service(element, context)),
    extension: extensions(file, context),
    options: options(file.options, 'File', context),
    public_dependency: indexesOf('public'),
    weak_dependency: indexesOf('weak'),
    syntax: text(file.syntax === edition ? 'editions' : file.syntax),
    edition: file.syntax === edition && `EDITION_${edition}`,
  })
  return encodeDescriptor(descriptor, symbols, context.budget)
}

function message(type: Message, outer: Context): MessageValue {
  const context = { ...outer, scope: qualify(outer.scope, type.name) }
  const names = new Set([...fieldsOf(type), ...type.oneofs].map(({ name }) => name))
  const synthetic = type.fields
    .filter((element) => isProto3Optional(element, context))
    .map((element) => {
      let name = element.name.replace(/^_?/, '_')
      while (names.has(name)) name = `X${name}`
      names.add(name)
      return { name, options: [], fields: [element] }
    })
  const oneofs = [...type.oneofs, ...synthetic]
  const indexes = new Map(
    oneofs.flatMap(({ fields }, index) => fields.map((element) => [element, index])),
  )
  return build({
    ...declaration(type, 'Message', context),
    field: fieldsOf(type).map((element) =>
      build({ ...field(element, context), oneof_index: indexes.get(element) }),
    ),
    // Implicit types come last, so that the message indexes in records also apply to the text.
    nested_type: [...messagesOf(type), ...mapEntriesOf(type)].map((element) =>
      message(element, context),
    ),
    enum_type: type.enums.map((element) => enumeration(element, context)),
    extension_range: type.extensions.flatMap((statement) =>
      statement.ranges.map((element) =>
        build({
          ...range(element, 1),
          options: options(statement.options, 'ExtensionRange', context),
        }),
      ),
    ),
    extension: extensions(type, context),
    oneof_decl: oneofs.map((oneof) => build(declaration(oneof, 'Oneof', context))),
    ...reserved(type.reserved.flat(), 1),
  })
}

function field(node: Field, context: Context): Attributes {
  const symbol = context.symbols.typeOf(node, context.scope, context.budget)
  const isScalar = !symbol && scalarEncodings.has(node.type)
  const kind = node.group ? 'group' : (symbol?.node.kind ?? 'message')
  return {
    name: text(node.name),
    number: node.number,
    label: `LABEL_${(node.keyType ? 'repeated' : (node.label ?? 'optional')).toUpperCase()}`,
    type: `TYPE_${(isScalar ? node.type : kind).toUpperCase()}`,
    type_name: !isScalar && text(symbol ? `.${symbol.fullName}` : node.type),
    default_value: defaultValue(node),
    options: options(
      node.options.filter((option) => !isPseudoOption(option)),
      'Field',
      context,
    ),
    json_name: optionValue(node, 'json_name') ?? text(camelCase(node.name)),
    proto3_optional: isProto3Optional(node, context),
  }
}

function defaultValue(node: Field): Value | undefined {
  const value = optionValue(node, 'default')
  if (typeof value === 'string') return text(normalizeLiteral(value))
  return node.type === 'bytes' && Buffer.isBuffer(value)
    ? Buffer.from(escapeBytes(value, false))
    : value
}

function isProto3Optional({ label }: Field, { file }: Context): boolean {
  return label === 'optional' && file.syntax === 'proto3'
}

function extensions(parent: ProtoFile | Message, context: Context): MessageValue[] {
  return parent.extends.flatMap(({ extendee, fields }) =>
    fields.map((element) =>
      build({ ...field(element, context), extendee: typeName(extendee, context) }),
    ),
  )
}

function enumeration(type: Enum, context: Context): MessageValue {
  return build({
    ...declaration(type, 'Enum', context),
    value: type.values.map((value) =>
      build({ ...declaration(value, 'EnumValue', context), number: value.number }),
    ),
    ...reserved(type.reserved.flat(), 0),
  })
}

function service(node: Service, context: Context): MessageValue {
  const method = node.methods.map((element) =>
    build({
      ...declaration(element, 'Method', context),
      input_type: typeName(element.input.type, context),
      output_type: typeName(element.output.type, context),
      client_streaming: element.input.isStream,
      server_streaming: element.output.isStream,
    }),
  )
  return build({ ...declaration(node, 'Service', context), method })
}

function reserved(items: Reserved, endOffset: number): Attributes {
  return {
    reserved_range: items
      .filter((item) => typeof item !== 'string')
      .map((element) => build(range(element, endOffset))),
    reserved_name: items
      .filter((item) => typeof item === 'string')
      .map((name) => Buffer.from(name)),
  }
}

/** The end of a range is exclusive for messages and inclusive for enums. */
function range({ start, end = start }: Range, endOffset: number): Attributes {
  return { start, end: end + endOffset }
}

function declaration(node: Declaration, target: OptionTarget, context: Context): Attributes {
  return { name: text(node.name), options: options(node.options, target, context) }
}

function options(list: readonly Option[], target: OptionTarget, context: Context) {
  return list.length > 0 && mergeOptions(list, target, context.scope, context)
}

function typeName(name: string, { symbols, scope, budget }: Context): Buffer {
  const symbol = symbols.type(name, scope, budget)
  return Buffer.from(symbol ? `.${symbol.fullName}` : name)
}

function text(value: string | undefined): Buffer | undefined {
  return value ? Buffer.from(value) : undefined
}

/** Leaves out attributes that are undefined or false. */
function build(attributes: Attributes): MessageValue {
  const built: MessageValue = new Map()
  for (const [key, value] of Object.entries(attributes)) {
    if (value === undefined || value === false) continue
    built.set(key, typeof value === 'object' ? value : String(value))
  }
  return built
}
