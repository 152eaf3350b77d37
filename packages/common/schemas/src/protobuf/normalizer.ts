import { indexBy, sortedBy } from '../collections.ts'
import type { Budget } from '../limits.ts'
import type { LinkedFile } from './linker.ts'
import {
  type Container,
  type Declaration,
  type Enum,
  type Field,
  isMapEntry,
  type Message,
  type Option,
  type Payload,
  type ProtoFile,
  qualify,
  type Range,
  type Reserved,
} from './model.ts'
import { mergeOptions, type OptionTarget, splitOptions } from './options.ts'

interface Context extends LinkedFile {
  readonly budget: Budget
  readonly scope: string
}

/** Sorts and qualifies a file. Messages keep their order, because records refer to it. */
export function normalizeProto({ file, symbols }: LinkedFile, budget: Budget): ProtoFile {
  const context = { file, symbols, budget, scope: file.package }
  const payload = ({ type, isStream }: Payload) => ({ type: typeName(type, context), isStream })
  return {
    ...file,
    ...container(file, context),
    syntax: file.syntax === 'proto2' ? undefined : file.syntax,
    imports: sortedBy(indexBy(file.imports, ({ path }) => path).values(), ({ path }) => path),
    services: file.services.map((service) => ({
      ...declaration(service, 'Service', context),
      methods: service.methods.map((method) => ({
        ...declaration(method, 'Method', context),
        input: payload(method.input),
        output: payload(method.output),
      })),
    })),
  }
}

function container(parent: ProtoFile | Message, context: Context): Container {
  const byExtendee = Map.groupBy(parent.extends, ({ extendee }) => typeName(extendee, context))
  return {
    options: options(parent.options, parent.kind === 'file' ? 'File' : 'Message', context),
    messages: parent.messages
      .filter((element) => !isMapEntry(element))
      .map((element) => message(element, context)),
    enums: parent.enums.map((type) => enumeration(type, context)),
    extends: [...byExtendee].map(([extendee, blocks]) => ({
      extendee,
      fields: fields(
        blocks.flatMap((block) => block.fields),
        context,
      ),
    })),
  }
}

function message(type: Message, outer: Context): Message {
  const context = { ...outer, scope: qualify(outer.scope, type.name) }
  const oneofs = type.oneofs.map((oneof) => ({
    ...declaration(oneof, 'Oneof', context),
    fields: fields(oneof.fields, context),
  }))
  const extensions = type.extensions.flatMap((statement) =>
    statement.ranges.map((element) => ({
      ranges: [range(element)],
      options: options(statement.options, 'ExtensionRange', context),
    })),
  )
  return {
    ...type,
    ...container(type, context),
    fields: fields(type.fields, context),
    oneofs: sortedBy(oneofs, (oneof) => oneof.fields[0]?.number ?? 0),
    reserved: reserved(type.reserved),
    extensions: sortedBy(extensions, ({ ranges }) => ranges[0]?.start ?? 0),
  }
}

function fields(list: readonly Field[], context: Context): Field[] {
  return sortedBy(list, ({ number }) => number).map((original) => {
    const field = declaration(original, 'Field', context)
    if (field.group) return { ...field, group: message(field.group, context) }
    const symbol = context.symbols.typeOf(field, context.scope, context.budget)
    const [key, value] = symbol?.entry ?? []
    if (!symbol || !key || !value) return { ...field, type: typeName(field.type, context) }
    const type = typeName(value.type, { ...context, scope: symbol.fullName })
    return { ...field, label: undefined, keyType: key.type, type }
  })
}

function enumeration(type: Enum, context: Context): Enum {
  // An open enum must start with zero, even if it has negative values.
  const isOpen = (context.file.syntax ?? 'proto2') !== 'proto2'
  const byName = sortedBy(type.values, ({ name }) => name)
  const values = sortedBy(byName, ({ number }) => (isOpen && number === 0 ? -Infinity : number))
  return {
    ...declaration(type, 'Enum', context),
    values: values.map((value) => declaration(value, 'EnumValue', context)),
    reserved: reserved(type.reserved),
  }
}

function reserved(statements: readonly Reserved[]): Reserved[] {
  const items = statements.flat()
  const ranges = items.filter((item) => typeof item !== 'string').map(range)
  const names = items.filter((item) => typeof item === 'string')
  return [...sortedBy(ranges, ({ start }) => start), ...names.sort()].map((item) => [item])
}

function range({ start, end }: Range): Range {
  return { start, end: end === start ? undefined : end }
}

function declaration<T extends Declaration>(node: T, target: OptionTarget, context: Context): T {
  return { ...node, options: options(node.options, target, context) }
}

function options(list: readonly Option[], target: OptionTarget, context: Context): Option[] {
  const merged = splitOptions(mergeOptions(list, target, context.scope, context))
  return sortedBy(merged, ({ path }) => path[0].replace(/[[\]]/g, ''))
}

function typeName(name: string, { symbols, scope, budget }: Context): string {
  const symbol = symbols.type(name, scope, budget)
  return symbol ? `.${symbol.fullName}` : name
}
