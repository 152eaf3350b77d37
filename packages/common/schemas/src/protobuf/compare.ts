/**
 * Finds the differences between two Protobuf schemas, and which of them keep the reader from
 * reading the data of the writer. Types are matched by name and fields by number. Paths are
 * `#/Message/oneof/number`.
 */
import { indexBy, join, sortedBy } from '../collections.ts'
import { type Comparison, compareGraphs, type Finding, type Problem } from '../comparison.ts'
import type { Budget } from '../limits.ts'
import type { LinkedFile } from './linker.ts'
import {
  type Enum,
  type Field,
  isMapEntry,
  type Message,
  messagesOf,
  type ProtoFile,
  scalarEncodings,
} from './model.ts'
import type { TypeSymbol } from './symbols.ts'

/** A type, or the top level of a file. */
interface Scope {
  readonly fullName: string
  readonly file: ProtoFile
  readonly node: ProtoFile | Message | Enum
}

interface Context extends Comparison<Scope> {
  readonly writer: LinkedFile
  readonly reader: LinkedFile
}

/** A field in its message. */
interface Slot {
  readonly field: Field
  readonly scope: string
  readonly oneof?: string
}

type Slots = ReadonlyMap<number, Slot>

export function compareProtobuf(writer: LinkedFile, reader: LinkedFile, budget: Budget): Finding[] {
  const topLevel = ({ file }: LinkedFile): Scope => ({ fullName: file.package, file, node: file })
  const roots = { writer: topLevel(writer), reader: topLevel(reader) }
  const findings = compareGraphs(roots, budget, (written, read, comparison) =>
    compareScopes(written, read, { ...comparison, writer, reader }),
  )
  // An imported type is reached once for each field that uses it.
  return [...indexBy(findings, ({ kind, path }) => kind + path).values()]
}

function compareScopes(writer: Scope, reader: Scope, context: Context): void {
  const [written, read] = [writer.node, reader.node]
  const path = pathOf(writer)
  if (written.kind === 'file' && writer.fullName !== reader.fullName) {
    context.report.add('PACKAGE_CHANGED', '#/', {
      reason: `the package is "${writer.fullName}" in the writer but "${reader.fullName}" in the reader`,
      readerFix: `Keep the package "${writer.fullName}"`,
      writerFix: `Keep the package "${reader.fullName}"`,
    })
  }
  if (written.kind === 'enum' || read.kind === 'enum') return
  if (written.kind === 'message' && read.kind === 'message') {
    const [before, after] = [slotsOf(written, writer.fullName), slotsOf(read, reader.fullName)]
    context.budget.spend(4 * (before.size + after.size))
    compareOneofs(written, read, before, path, context)
    compareFields(before, after, path, context)
  }
  const { report, compare, budget } = context
  const positions = (parent: ProtoFile | Message) => {
    const messages = messagesOf(parent).filter((message) => !isMapEntry(message))
    return new Map(messages.map(({ name }, index) => [name, index]))
  }
  for (const [name, from, to] of join(positions(written), positions(read))) {
    const at = `${path}/${name}`
    if (from === undefined) {
      report.add('MESSAGE_ADDED', at)
    } else if (to === undefined) {
      report.add('MESSAGE_REMOVED', at, missingInReader(`message ${name}`))
    } else {
      const before = context.writer.symbols.type(name, writer.fullName, budget)
      const after = context.reader.symbols.type(name, reader.fullName, budget)
      if (before && after) report.include('', compare(before, after))
      if (from !== to) report.add('MESSAGE_MOVED', at)
    }
  }
  compareEnums(written.enums, read.enums, path, context)
}

function compareEnums(writer: Enum[], reader: Enum[], path: string, context: Context): void {
  const { report, budget } = context
  const valuesOf = ({ values }: Enum) => new Map(values.map(({ number, name }) => [number, name]))
  for (const [name, written, read] of join(byName(writer), byName(reader))) {
    if (!written || !read) {
      report.add(read ? 'ENUM_ADDED' : 'ENUM_REMOVED', `${path}/${name}`)
      continue
    }
    for (const [number, before, after] of join(valuesOf(written), valuesOf(read))) {
      budget.spend()
      const at = `${path}/${name}/${number}`
      if (!before || !after) report.add(after ? 'ENUM_CONST_ADDED' : 'ENUM_CONST_REMOVED', at)
      else if (before !== after) report.add('ENUM_CONST_CHANGED', at)
    }
  }
}

function compareOneofs(
  writer: Message,
  reader: Message,
  written: Slots,
  path: string,
  { report }: Context,
): void {
  for (const [name, before, after] of join(byName(writer.oneofs), byName(reader.oneofs))) {
    const sources = after?.fields.flatMap(({ number }) => written.get(number) ?? []) ?? []
    // The *origin* of a field is its oneof in the writer, or else the field itself. The writer can
    // set fields of different origins together, of which the reader's oneof would keep only one.
    const origins = new Set(sources.map(({ oneof, field }) => oneof ?? field.number))
    if (origins.size > 1) {
      const hasMultipleSources = sources.filter(({ oneof }) => !oneof).length > 1
      const kind = hasMultipleSources
        ? 'MULTIPLE_FIELDS_MOVED_TO_ONEOF'
        : 'FIELD_MOVED_TO_EXISTING_ONEOF'
      report.add(kind, `${path}/${name}`, {
        reason: `the reader's oneof ${name} has fields that the writer can set together`,
        readerFix: `Leave the existing fields where they were, and use new numbers in oneof ${name}`,
        writerFix: `Keep the fields of oneof ${name} together`,
      })
    }
    if (!before || !after) report.add(after ? 'ONEOF_ADDED' : 'ONEOF_REMOVED', `${path}/${name}`)
  }
}

function compareFields(writer: Slots, reader: Slots, path: string, context: Context): void {
  const { report } = context
  const pairs = sortedBy(join(writer, reader), ([number]) => number)
  // A oneof may be deleted as a whole, but not in part.
  const survivors = new Set(
    pairs.flatMap(([, written, read]) => (read ? [written?.oneof, read.oneof] : [])),
  )
  for (const [number, written, read] of pairs) {
    const { field, oneof } = (read ?? written) as Slot
    const at = oneof ? `${path}/${oneof}/${number}` : `${path}/${number}`
    const subject = `field ${field.name}`
    if (written && read) {
      if (written.oneof && !oneof) report.add('ONEOF_FIELD_MOVED_TO_TOP_LEVEL', at)
      if (written.field.name !== field.name) report.add('FIELD_NAME_CHANGED', at)
      compareTypes(written, read, at, context)
    } else if (oneof) {
      if (read) report.add('ONEOF_FIELD_ADDED', at)
      else if (survivors.has(oneof))
        report.add('ONEOF_FIELD_REMOVED', at, missingInReader(`${subject} of oneof ${oneof}`))
    } else if (!isRequired(field)) {
      report.add(read ? 'FIELD_ADDED' : 'FIELD_REMOVED', at)
    } else if (written) {
      report.add('REQUIRED_FIELD_REMOVED', at, missingInReader(`required ${subject}`))
    } else {
      report.add('REQUIRED_FIELD_ADDED', at, {
        reason: `the reader requires ${subject}, which the writer lacks`,
        readerFix: `Make ${subject} optional`,
        writerFix: `Keep ${subject}`,
      })
    }
  }
}

function compareTypes(writer: Slot, reader: Slot, path: string, context: Context): void {
  const { report, compare, budget } = context
  const [written, read] = [writer.field, reader.field]
  const before = context.writer.symbols.typeOf(written, writer.scope, budget)
  const after = context.reader.symbols.typeOf(read, reader.scope, budget)
  const kind = kindOf(written, before)
  const problem = typeChanged(written, read)
  if (kind !== kindOf(read, after)) {
    report.add('FIELD_KIND_CHANGED', path, problem)
  } else if (kind === 'scalar') {
    const [from, to] = [written, read].map(({ type }) => scalarEncodings.get(type) ?? 'varint')
    if (from !== to) {
      report.add('FIELD_SCALAR_KIND_CHANGED', path, problem)
    } else if (written.label && read.label && written.label !== read.label) {
      if (from === 'bytes') report.add('FIELD_STRING_OR_BYTES_LABEL_CHANGED', path)
      else report.add('FIELD_NUMERIC_LABEL_CHANGED', path, problem)
    }
  } else if (!before || !after) {
    if (written.type !== read.type) report.add('FIELD_NAMED_TYPE_CHANGED', path, problem)
  } else if (before.entry && after.entry) {
    for (const [, from, to] of join(byName(before.entry), byName(after.entry))) {
      if (!from || !to) continue
      const source = { field: from, scope: before.fullName }
      budget.nested(() => compareTypes(source, { field: to, scope: after.fullName }, path, context))
    }
  } else if (pathOf(before) !== pathOf(after)) {
    report.add('FIELD_NAMED_TYPE_CHANGED', path, problem)
  } else if (before.file !== context.writer.file || after.file !== context.reader.file) {
    // Local types are compared where they are declared, and imported ones where they are used.
    if (report.include('', compare(before, after))) return
    const fix = `Use a compatible version of ${after.fullName}, or a new field number`
    const reason = `field ${read.name} has type ${after.fullName}, which changed incompatibly`
    report.add('FIELD_NAMED_TYPE_CHANGED', path, { reason, readerFix: fix, writerFix: fix })
  }
}

function kindOf(
  field: Field,
  type: TypeSymbol | undefined,
): 'scalar' | 'map' | 'group' | 'message' {
  if (type?.entry) return 'map'
  if (type?.node.kind === 'enum' || scalarEncodings.has(field.type)) return 'scalar'
  return field.group ? 'group' : 'message'
}

function isRequired({ label, options }: Field): boolean {
  const features = options.filter(({ path }) => path[0] === 'features')
  const values = features.map(({ value }) =>
    value instanceof Map ? value.get('field_presence') : value,
  )
  return label === 'required' || values.includes('LEGACY_REQUIRED')
}

function slotsOf({ fields, oneofs }: Message, scope: string): Slots {
  const slots = [
    ...fields.map((field) => ({ field, scope })),
    ...oneofs.flatMap((oneof) =>
      oneof.fields.map((field) => ({ field, scope, oneof: oneof.name })),
    ),
  ]
  return indexBy(slots, ({ field }) => field.number)
}

/** The package is left out, so an imported type may move to another one. */
function pathOf({ fullName, file }: Scope): string {
  return ['#', ...fullName.slice(file.package.length).split('.').filter(Boolean)].join('/')
}

function byName<T extends { name: string }>(items: readonly T[]): Map<string, T> {
  return indexBy(items, ({ name }) => name)
}

function missingInReader(subject: string): Problem {
  return {
    reason: `the reader lacks the writer's ${subject}`,
    readerFix: `Keep ${subject}, and mark it as deprecated`,
    writerFix: `Remove ${subject}`,
  }
}

function typeChanged(writer: Field, reader: Field): Problem {
  const [before, after] = [writer, reader].map(({ label, keyType, type }) =>
    keyType ? `map<${keyType}, ${type}>` : `${label ? `${label} ` : ''}${type}`,
  )
  return {
    reason: `field ${reader.name} is ${before} in the writer but ${after} in the reader`,
    readerFix: `Keep ${before}, and use a new field number for ${after}`,
    writerFix: `Keep ${after}, and use a new field number for ${before}`,
  }
}
