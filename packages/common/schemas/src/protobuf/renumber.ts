/**
 * A generated Protobuf schema numbers its fields by position, so removing one would shift the
 * numbers of the rest. This gives the fields the numbers that they had in the previous version.
 */
import { Budget } from '../limits.ts'
import { type Field, fieldsOf, type Message, type Value } from './model.ts'
import { parseProto } from './parser.ts'
import { printProto } from './printer.ts'

export interface Renumbered {
  readonly schema: string
  /** The fields that have a new number because their type has changed. */
  readonly retyped: readonly string[]
}

/**
 * A field keeps its number while it keeps its name and type, and a number is never used again.
 * Otherwise a reader that was compiled from `previous` would take one field for another.
 *
 * @throws InvalidSchemaError if either text is malformed.
 */
export function renumber(schema: string, previous: string): Renumbered {
  const file = parseProto(schema, new Budget())
  const retyped: string[] = []
  renumberAll(file.messages, parseProto(previous, new Budget()).messages, retyped)
  return { schema: printProto(file), retyped }
}

function renumberAll(messages: Message[], previous: Message[], retyped: string[]): void {
  for (const message of messages) {
    const before = previous.find(({ name }) => name === message.name)
    if (before === undefined) continue
    renumberFields(message, before, retyped)
    renumberAll(message.messages, before.messages, retyped)
  }
}

function renumberFields(message: Message, before: Message, retyped: string[]): void {
  const unused = new Map(fieldsOf(before).map((field) => [field.name, field]))
  const reserved = before.reserved.flat().filter((item) => typeof item !== 'string')
  let highest = [
    ...unused.values().map(({ number }) => number),
    ...reserved.map(({ start, end }) => end ?? start),
  ].reduce((a, b) => Math.max(a, b), 0)
  for (const { fields } of [message, ...message.oneofs]) {
    for (const [index, field] of fields.entries()) {
      const old = unused.get(field.name)
      const isKept = old !== undefined && continues(field, old)
      if (isKept) unused.delete(field.name)
      else if (old !== undefined) retyped.push(field.name)
      fields[index] = { ...field, number: isKept ? old.number : ++highest }
    }
  }
  for (const { number } of unused.values()) reserved.push({ start: number, end: undefined })
  if (reserved.length > 0) message.reserved.push(reserved.sort((a, b) => a.start - b.start))
}

/** Whether the values of `old` mean the same as values of `field`. */
function continues(field: Field, old: Field): boolean {
  // A registry that normalizes qualifies the names of types.
  const [from, to] = [old, field].map(({ type }) => type.slice(type.lastIndexOf('.') + 1))
  return (
    (field.label === 'repeated') === (old.label === 'repeated') &&
    (from === to || (from === 'int32' && to === 'int64')) &&
    // An earlier version may not name the semantic type that its values have.
    [undefined, semanticTypeOf(field)].includes(semanticTypeOf(old))
  )
}

/** The parameter `connect.name` of `confluent.field_meta`, which can hold the unit of a time. */
function semanticTypeOf({ options }: Field): string | undefined {
  const find = (value: Value): string[] => {
    if (Array.isArray(value)) return value.flatMap(find)
    if (!(value instanceof Map)) return []
    const isName = String(value.get('key')) === 'connect.name'
    return isName ? [String(value.get('value'))] : find([...value.values()])
  }
  return find(options.map(({ value }) => value))[0]
}
