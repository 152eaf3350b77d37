import { wellKnownProto } from '@naru/schemas'
import protobuf, { type NamespaceBase, type Root, type Type } from 'protobufjs'

/** protobufjs generates the code for a message on first use, in quadratic time. */
const maxFields = 2000

export interface ProtoFile {
  /** Holds the file and its imports. */
  readonly root: Root
  /** The file's own top-level messages, in declaration order. */
  readonly messages: readonly Type[]
}

/**
 * Parses a file with its imports, which are `references` by path or well-known files. Throws if the
 * text is malformed, an import or type is missing, or a message has more than 2,000 fields.
 */
export function loadProtoFile(text: string, references: ReadonlyMap<string, string>): ProtoFile {
  const root = new protobuf.Root()
  const paths = new Set<string>()
  const load = (source: string, keepCase = true) => {
    const file = protobuf.parse(source, root, { keepCase })
    for (const path of [...(file.imports ?? []), ...(file.weakImports ?? [])]) paths.add(path)
    return file.package === undefined ? root : root.define(file.package)
  }
  // Listed before the imports are loaded, because they may add to the same package.
  const messages = messagesIn(load(text))
  for (const path of paths) {
    const source = references.get(path) ?? wellKnownProto(path)
    if (source === undefined) throw new TypeError(`import "${path}" has no reference`)
    // protobufjs's ProtoJSON expects camel case in the fields of google.protobuf.Value.
    load(source, path !== 'google/protobuf/struct.proto')
  }
  for (const type of allMessages(root)) {
    const { length } = type.fieldsArray
    if (length > maxFields) {
      throw new RangeError(`${type.name} must have at most ${maxFields} fields, got ${length}`)
    }
    restoreMaps(type)
  }
  root.resolveAll()
  return { root, messages }
}

export function messagesIn(namespace: NamespaceBase): Type[] {
  return namespace.nestedArray.filter((child) => child instanceof protobuf.Type)
}

/** Yields the messages of a namespace at any depth, each before its nested ones. */
export function* allMessages(namespace: NamespaceBase): Generator<Type> {
  for (const child of namespace.nestedArray) {
    if (child instanceof protobuf.Type) yield child
    if (child instanceof protobuf.Namespace) yield* allMessages(child)
  }
}

/** Java clients register a map as it appears in a descriptor: as a repeated entry message. */
function restoreMaps(type: Type): void {
  for (const field of type.fieldsArray.filter(({ repeated }) => repeated)) {
    const entry = type.get(field.type.slice(field.type.lastIndexOf('.') + 1))
    if (!(entry instanceof protobuf.Type) || entry.getOption('map_entry') !== true) continue
    const { key, value } = entry.fields
    if (key === undefined || value === undefined) continue
    type.remove(field)
    type.add(new protobuf.MapField(field.name, field.id, key.type, value.type, field.options))
  }
}
