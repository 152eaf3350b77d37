import { checkUnique, indexBy } from '../collections.ts'
import { type Budget, checkNameLength } from '../limits.ts'
import { unescapeBytes } from './literals.ts'
import {
  camelCase,
  type Declaration,
  type Enum,
  type Extend,
  type Field,
  listOf,
  type Message,
  type MessageValue,
  type Option,
  type ProtoFile,
  type Range,
  type Reserved,
  type Service,
} from './model.ts'
import { splitOptions } from './options.ts'
import type { Symbols } from './symbols.ts'
import { decodeDescriptor, malformed } from './wire.ts'

interface Scope {
  readonly isProto2: boolean
  /** The messages of the scope. A group field removes the one that is its body. */
  readonly messages: Map<string, Message>
}

/** Decodes a `FileDescriptorProto`, with those custom options that `symbols` defines. */
export function fromDescriptor(bytes: Buffer, symbols: Symbols, budget: Budget): ProtoFile {
  const file = decodeDescriptor(bytes, symbols, budget)
  if (file.size === 0) malformed('it has no known fields')
  const syntax = text(file, 'syntax') || undefined
  const scope = scopeOf(children(file, 'message_type'), (syntax ?? 'proto2') === 'proto2')
  const modifiers = new Map(
    ['public', 'weak'].flatMap((modifier) =>
      listOf(file.get(`${modifier}_dependency`)).map((index) => [Number(index), modifier]),
    ),
  )
  return {
    kind: 'file',
    syntax: syntax === 'editions' ? text(file, 'edition').replace('EDITION_', '') : syntax,
    package: token(file, 'package', /^[\w.]*$/),
    imports: listOf(file.get('dependency')).map((path, index) => ({
      path: String(path),
      modifier: modifiers.get(index),
    })),
    options: options(file),
    extends: extensions(file, scope),
    messages: [...scope.messages.values()],
    enums: children(file, 'enum_type').map(enumeration),
    services: children(file, 'service').map(service),
  }
}

function scopeOf(nodes: MessageValue[], isProto2: boolean): Scope {
  const messages = nodes.map((node) => message(node, isProto2))
  checkUnique(
    messages.map(({ name }) => name),
    'message',
    'the descriptor',
  )
  return { isProto2, messages: indexBy(messages, ({ name }) => name) }
}

function message(node: MessageValue, isProto2: boolean): Message {
  const scope = scopeOf(children(node, 'nested_type'), isProto2)
  const fields: Field[] = []
  const oneofs = children(node, 'oneof_decl').map((oneof) => ({
    ...declaration(oneof),
    fields: [] as Field[],
  }))
  for (const child of children(node, 'field')) {
    if (child.has('oneof_index') && !isSet(child, 'proto3_optional')) {
      const index = integer(child, 'oneof_index')
      const oneof = oneofs[index] ?? malformed(`there is no oneof with index ${index}`)
      oneof.fields.push({ ...field(child, scope), label: undefined })
    } else {
      fields.push(field(child, scope))
    }
  }
  return {
    ...declaration(node),
    kind: 'message',
    fields,
    oneofs: oneofs.filter((oneof) => oneof.fields.length > 0),
    extends: extensions(node, scope),
    messages: [...scope.messages.values()],
    enums: children(node, 'enum_type').map(enumeration),
    reserved: reserved(node, 1),
    extensions: children(node, 'extension_range').map((element) => ({
      ranges: [range(element, 1)],
      options: options(element),
    })),
  }
}

function field(node: MessageValue, { isProto2, messages }: Scope): Field {
  const { name, options } = declaration(node)
  const kind = text(node, 'type').replace('TYPE_', '').toLowerCase()
  const type = ['', 'message', 'enum', 'group'].includes(kind) ? typeName(node, 'type_name') : kind
  const label = text(node, 'label').replace('LABEL_', '').toLowerCase() || 'optional'
  const isImplicit = label === 'optional' && !isProto2 && !isSet(node, 'proto3_optional')
  if (node.has('default_value'))
    options.push({ path: ['default'], value: defaultValue(node, kind) })
  const jsonName = text(node, 'json_name')
  if (jsonName !== '' && jsonName !== camelCase(name))
    options.push({ path: ['json_name'], value: Buffer.from(jsonName) })
  let group: Message | undefined
  if (kind === 'group' && isProto2) {
    group =
      messages.get(type.slice(type.lastIndexOf('.') + 1)) ?? malformed(`group ${name} has no body`)
    messages.delete(group.name)
  }
  return {
    name,
    options,
    type,
    group,
    number: integer(node, 'number'),
    label: isImplicit ? undefined : label,
  }
}

function defaultValue(node: MessageValue, kind: string): Buffer | string {
  if (kind === 'string') return Buffer.from(text(node, 'default_value'))
  if (kind === 'bytes') return unescapeBytes(text(node, 'default_value'))
  return token(node, 'default_value', /^[\w.+-]+$/)
}

function extensions(parent: MessageValue, scope: Scope): Extend[] {
  const byExtendee = Map.groupBy(children(parent, 'extension'), (element) =>
    typeName(element, 'extendee'),
  )
  return [...byExtendee].map(([extendee, nodes]) => ({
    extendee,
    fields: nodes.map((node) => field(node, scope)),
  }))
}

function enumeration(node: MessageValue): Enum {
  const values = children(node, 'value').map((value) => ({
    ...declaration(value),
    number: integer(value, 'number'),
  }))
  return { ...declaration(node), kind: 'enum', values, reserved: reserved(node, 0) }
}

function service(node: MessageValue): Service {
  const methods = children(node, 'method').map((method) => ({
    ...declaration(method),
    input: { type: typeName(method, 'input_type'), isStream: isSet(method, 'client_streaming') },
    output: { type: typeName(method, 'output_type'), isStream: isSet(method, 'server_streaming') },
  }))
  return { ...declaration(node), methods }
}

function reserved(node: MessageValue, endOffset: number): Reserved[] {
  return [
    ...children(node, 'reserved_range').map((element) => [range(element, endOffset)]),
    ...listOf(node.get('reserved_name')).map((name) => [String(name)]),
  ]
}

function range(node: MessageValue, endOffset: number): Range {
  const [start, end] = [integer(node, 'start'), integer(node, 'end') - endOffset]
  return { start, end: end === start ? undefined : end }
}

function declaration(node: MessageValue): Declaration {
  return { name: token(node, 'name', /^\w+$/), options: options(node) }
}

function options(node: MessageValue): Option[] {
  return children(node, 'options').flatMap(splitOptions)
}

/** A string that is printed without quotes, and so must not be able to inject syntax. */
function token(node: MessageValue, key: string, pattern: RegExp): string {
  const value = checkNameLength(text(node, key))
  return pattern.test(value) ? value : malformed(`invalid ${key} ${JSON.stringify(value)}`)
}

const text = (node: MessageValue, key: string) => String(node.get(key) ?? '')
const integer = (node: MessageValue, key: string) => Number(text(node, key))
const isSet = (node: MessageValue, key: string) => node.get(key) === 'true'
const typeName = (node: MessageValue, key: string) => token(node, key, /^[\w.]+$/)
const children = (node: MessageValue, key: string) =>
  listOf(node.get(key)).filter((child) => child instanceof Map)
