import { Budget, checkSize, invalid } from '../limits.ts'
import type { References } from '../references.ts'
import type { SchemaSource, SchemaText } from '../types.ts'
import { fromDescriptor } from './from-descriptor.ts'
import { descriptorSymbols, type LinkedFile, Linker } from './linker.ts'
import { type ProtoFile, qualify } from './model.ts'
import { normalizeProto } from './normalizer.ts'
import { parseProto } from './parser.ts'
import { printProto } from './printer.ts'
import { toDescriptor } from './to-descriptor.ts'
import { validateProto } from './validator.ts'

export interface ProtobufSchema extends SchemaText {
  readonly schemaType: 'PROTOBUF'
  readonly root: LinkedFile
  /** A base64 `FileDescriptorProto`. */
  readonly serialized: string
  /** The canonical text without extensions and custom options. */
  readonly withoutExtensions: string
}

/** Every declaration has a semicolon or a brace, so .proto text is never mistaken for base64. */
const isSerialized = (text: string) => /^[A-Za-z\d+/]+={0,2}$/.test(text.trim())

export function parseProtobuf(
  { schema, validate = true }: SchemaSource,
  references: References,
  budget: Budget,
): ProtobufSchema {
  function parse(text: string, symbols = descriptorSymbols()): ProtoFile {
    if (!isSerialized(text)) return parseProto(text, budget)
    // Going through text subjects a descriptor to the same grammar and limits.
    const printed = printProto(fromDescriptor(Buffer.from(text, 'base64'), symbols, budget))
    checkSize('The canonical schema', printed)
    return parseProto(budget.text(printed), budget)
  }
  const linker = new Linker(references, budget, parse)
  let root = linker.link(parse(schema))
  // Custom options can be decoded only once their definitions are linked.
  if (isSerialized(schema)) root = linker.link(parse(schema, root.symbols))
  const { file } = root
  const canonical = printProto(file)
  const normalized = printProto(normalizeProto(root, new Budget()), 'normalized')
  if (validate) {
    if (normalized === '') invalid('Schema must not be empty')
    validateProto(root, budget)
  }
  const first = file.messages[0] ?? file.enums[0]
  return {
    schemaType: 'PROTOBUF',
    root,
    name: first && qualify(file.package, first.name),
    canonical,
    normalized,
    serialized: toDescriptor(root).toString('base64'),
    get withoutExtensions() {
      return printProto(file, 'bare')
    },
  }
}
