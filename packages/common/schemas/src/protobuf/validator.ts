/** The rules of the Protobuf language that the grammar does not express. */
import { checkUnique } from '../collections.ts'
import { type Budget, invalid } from '../limits.ts'
import type { LinkedFile } from './linker.ts'
import {
  type Enum,
  edition,
  type Field,
  fieldsOf,
  isMapEntry,
  type Message,
  maxEnumNumber,
  maxFieldNumber,
  messagesOf,
  type Numbered,
  optionValue,
  type ProtoFile,
  qualify,
  type Range,
  type Reserved,
  scalarEncodings,
} from './model.ts'
import { mapEntriesOf, type TypeSymbol } from './symbols.ts'
import { scalarValue } from './wire.ts'

interface Context extends LinkedFile {
  readonly budget: Budget
}

export function validateProto(linked: LinkedFile, budget: Budget): void {
  const { file, symbols } = linked
  const context = { file, symbols, budget }
  for (const name of symbols.duplicates) invalid(`Cannot redefine type ${name}`)
  validateScope(file, file.package, context)
  for (const { name, methods } of file.services) {
    checkUnique(
      methods.map((method) => method.name),
      'method',
      name,
    )
    for (const { type } of methods.flatMap(({ input, output }) => [input, output])) {
      requireMessage(type, file.package, context)
    }
  }
}

function validateScope(parent: ProtoFile | Message, scope: string, context: Context): void {
  const messages = [...messagesOf(parent), ...mapEntriesOf(parent)]
  const declarations = [
    ...messages,
    ...parent.enums,
    // Enum values are siblings of their type.
    ...parent.enums.flatMap(({ values }) => values),
    ...parent.extends.flatMap(({ fields }) => fields),
    ...(parent.kind === 'file' ? parent.services : [...fieldsOf(parent), ...parent.oneofs]),
  ]
  checkUnique(
    declarations.map(({ name }) => name),
    'name',
    scope || 'the file',
  )
  for (const message of messages) validateMessage(message, qualify(scope, message.name), context)
  for (const type of parent.enums) validateEnum(type, qualify(scope, type.name), context)
  for (const { extendee, fields } of parent.extends) {
    const ranges = requireMessage(extendee, scope, context).extensions.flatMap(
      (element) => element.ranges,
    )
    context.budget.spend(ranges.length * (fields.length + 1))
    for (const field of fields) {
      if (field.keyType) invalid(`Extension ${field.name} must not be a map`)
      validateField(field, scope, context)
      if (!ranges.some((range) => contains(range, field.number))) {
        invalid(
          `Extension ${field.name} must be in an extension range of ${extendee}, got ${field.number}`,
        )
      }
    }
  }
}

function validateMessage(message: Message, name: string, context: Context): void {
  const fields = fieldsOf(message)
  checkUnique(
    fields.map(({ number }) => number),
    'field number',
    name,
  )
  for (const oneof of message.oneofs) {
    if (oneof.fields.length === 0 || oneof.fields.some((field) => field.label || field.keyType)) {
      invalid(`Oneof ${name}.${oneof.name} must have at least one field, and no labels or maps`)
    }
  }
  for (const field of fields) validateField(field, name, context)
  const reserved = [...message.reserved, ...message.extensions.map(({ ranges }) => ranges)].flat()
  validateNumbers(fields, reserved, { owner: name, min: 1, max: maxFieldNumber }, context)
  if (isMapEntry(message)) {
    const shape = message.fields.map((field) => `${field.name} = ${field.number}`).join(', ')
    if (shape !== 'key = 1, value = 2')
      invalid(`Map entry ${name} must have key = 1 and value = 2, got ${shape}`)
    const keyType = fields[0]?.type ?? ''
    if (!scalarEncodings.has(keyType) || ['float', 'double', 'bytes'].includes(keyType)) {
      invalid(`The key of ${name} must be an integer, bool or string, got ${keyType}`)
    }
  }
  validateScope(message, name, context)
}

function validateField(field: Field, scope: string, context: Context): void {
  const { syntax = 'proto2' } = context.file
  const { label, number } = field
  const subject = `Field ${qualify(scope, field.name)}`
  const type = scalarEncodings.has(field.type) ? undefined : requireType(field.type, scope, context)
  if (number >= 19_000 && number < 20_000)
    invalid(`${subject} uses number ${number}, but 19000 to 19999 are reserved`)
  if (label && field.keyType) invalid(`${subject} is a map and must not be ${label}`)
  if (
    (label === 'required' && syntax !== 'proto2') ||
    (label === 'optional' && syntax === edition)
  ) {
    invalid(`${subject} must not be ${label} in ${syntax}`)
  }
  if (field.group && syntax !== 'proto2') invalid(`${subject} must not be a group in ${syntax}`)
  const fallback = optionValue(field, 'default')
  if (fallback === undefined) return
  if (
    syntax === 'proto3' ||
    label === 'repeated' ||
    field.keyType ||
    type?.node.kind === 'message'
  ) {
    invalid(`${subject} must not have a default: only singular scalars outside proto3 can`)
  }
  if (scalarValue(type?.node ?? field.type, fallback, context.budget) === undefined) {
    invalid(`${subject} must have a default of type ${field.type}, got ${fallback}`)
  }
}

function validateEnum(type: Enum, name: string, context: Context): void {
  const first = type.values[0] ?? invalid(`Enum ${name} must have at least one value`)
  if (context.file.syntax === 'proto3' && first.number !== 0) {
    invalid(`The first value of enum ${name} must be 0 in proto3, got ${first.number}`)
  }
  if (optionValue(type, 'allow_alias') !== 'true') {
    checkUnique(
      type.values.map(({ number }) => number),
      'number',
      name,
    )
  }
  const space = { owner: name, min: -maxEnumNumber - 1, max: maxEnumNumber }
  validateNumbers(type.values, type.reserved.flat(), space, context)
}

function validateNumbers(
  members: readonly Numbered[],
  reserved: Reserved,
  { owner, min, max }: { owner: string; min: number; max: number },
  { budget }: Context,
): void {
  const names = new Set(reserved.filter((item) => typeof item === 'string'))
  const ranges = reserved.filter((item) => typeof item !== 'string')
  for (const { start, end = start } of ranges) {
    if (start < min || end < start || end > max) {
      invalid(`A range of ${owner} must ascend within ${min} to ${max}, got ${start} to ${end}`)
    }
  }
  budget.spend((members.length * ranges.length) / 16)
  for (const { name, number } of members) {
    if (number < min || number > max)
      invalid(`The number of ${owner}.${name} must be from ${min} to ${max}, got ${number}`)
    if (names.has(name) || ranges.some((range) => contains(range, number))) {
      invalid(`${owner}.${name} = ${number} uses a reserved name or number`)
    }
  }
}

function contains({ start, end = start }: Range, number: number): boolean {
  return start <= number && number <= end
}

function requireType(name: string, scope: string, { symbols, budget }: Context): TypeSymbol {
  return (
    symbols.type(name, scope, budget) ??
    invalid(`Undefined type ${name} in ${scope || 'the file'}: define or import it`)
  )
}

function requireMessage(name: string, scope: string, context: Context): Message {
  const { node } = requireType(name, scope, context)
  return node.kind === 'message' ? node : invalid(`${name} must be a message, got an enum`)
}
