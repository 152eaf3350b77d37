/** Schema resolution, as in the Avro specification. Paths point into the reader's schema. */
import { type Comparison, compareGraphs, type Finding } from '../comparison.ts'
import { abbreviate, type Budget } from '../limits.ts'
import {
  type AvroEnum,
  type AvroRecord,
  type AvroType,
  elementKeys,
  type NamedType,
  simpleName,
  typeName,
} from './model.ts'

type Context = Comparison<AvroType>

const promotions: Partial<Record<AvroType['kind'], readonly string[]>> = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
}

export function compareAvro(writer: AvroType, reader: AvroType, budget: Budget): Finding[] {
  const findings = compareGraphs({ writer, reader }, budget, compareTypes)
  return findings.map((finding) => ({ ...finding, path: finding.path || '/' }))
}

function compareTypes(writer: AvroType, reader: AvroType, context: Context): void {
  const { report, compare } = context
  if (writer.kind === 'union') {
    for (const branch of writer.branches) report.include('', compare(branch, reader))
  } else if (reader.kind === 'union') {
    compareWithUnion(writer, reader.branches, context)
  } else if (!kindsMatch(writer, reader)) {
    report.add('TYPE_MISMATCH', '', {
      reason: `the writer's ${describe(writer)} cannot be read as ${describe(reader)}`,
      readerFix: `Use ${describe(writer)}, or a union that includes it`,
      writerFix: `Keep ${describe(reader)}, and put other values in a new field`,
    })
  } else if ('element' in writer && 'element' in reader) {
    report.include(`/${elementKeys[reader.kind]}`, compare(writer.element, reader.element))
  } else if ('name' in writer && 'name' in reader) {
    compareNamed(writer, reader, context)
  }
}

function compareWithUnion(writer: AvroType, branches: readonly AvroType[], context: Context): void {
  const { report, compare, budget } = context
  budget.spend(branches.length * (1 + typeName(writer).length / 256))
  const candidates = branches.filter(
    (branch) => kindsMatch(writer, branch) && namesMatch(writer, branch),
  )
  if (candidates.some((branch) => compare(writer, branch).isCompatible)) return
  report.add('MISSING_UNION_BRANCH', '', {
    reason: `no branch of the reader's union can read ${describe(writer)}`,
    readerFix: `Keep a branch that can read ${describe(writer)}`,
    writerFix: 'Use only the types of the previous union, and put other values in a new field',
  })
  const [closest] = candidates
  if (closest) report.include(`/${branches.indexOf(closest)}`, compare(writer, closest))
}

function compareNamed(writer: NamedType, reader: NamedType, context: Context): void {
  if (!namesMatch(writer, reader)) {
    context.report.add('NAME_MISMATCH', '/name', {
      reason: `the writer's ${describe(writer)} is named ${reader.name} in the reader`,
      readerFix: `Keep the name ${writer.name}, or add it to "aliases"`,
      writerFix: `Keep the name ${reader.name}`,
    })
  }
  if (writer.kind === 'record' && reader.kind === 'record') compareFields(writer, reader, context)
  if (writer.kind === 'enum' && reader.kind === 'enum') compareSymbols(writer, reader, context)
  if (writer.kind === 'fixed' && reader.kind === 'fixed' && writer.size !== reader.size) {
    context.report.add('FIXED_SIZE_MISMATCH', '/size', {
      reason: `${reader.name} has ${writer.size} bytes in the writer and ${reader.size} in the reader`,
      readerFix: `Keep the size ${writer.size}`,
      writerFix: `Keep the size ${reader.size}`,
    })
  }
}

function compareFields(writer: AvroRecord, reader: AvroRecord, context: Context): void {
  const { report, compare, budget } = context
  reader.fields.values().forEach((field, index) => {
    budget.spend(1 + field.aliases.size)
    const sources = [field.name, ...field.aliases].flatMap((name) => writer.fields.get(name) ?? [])
    for (const { type } of sources)
      report.include(`/fields/${index}/type`, compare(type, field.type))
    if (sources.length > 0 || field.default !== undefined) return
    report.add('READER_FIELD_MISSING_DEFAULT_VALUE', `/fields/${index}`, {
      reason: `the reader's field ${reader.name}.${field.name} has no default and the writer lacks it`,
      readerFix: `Add a default to field ${field.name}, or an alias if it was renamed`,
      writerFix: `Keep field ${field.name}; only a field with a default can be removed`,
    })
  })
}

function compareSymbols(writer: AvroEnum, reader: AvroEnum, { report, budget }: Context): void {
  if (reader.default !== undefined) return
  const missing = [...writer.symbols].filter((symbol) => !reader.symbols.has(budget.text(symbol)))
  if (missing.length === 0) return
  const symbols = abbreviate(missing.join(', '))
  report.add('MISSING_ENUM_SYMBOLS', '/symbols', {
    reason: `the reader's enum ${reader.name} has no default and lacks ${symbols}`,
    readerFix: `Keep ${symbols}, or add a default to the enum`,
    writerFix: `Remove ${symbols}; only an enum that already has a default can gain symbols`,
  })
}

export function kindsMatch(writer: AvroType, reader: AvroType): boolean {
  return writer.kind === reader.kind || (promotions[writer.kind]?.includes(reader.kind) ?? false)
}

export function namesMatch(writer: AvroType, reader: AvroType): boolean {
  if (!('name' in writer && 'name' in reader)) return true
  return simpleName(writer.name) === simpleName(reader.name) || reader.aliases.has(writer.name)
}

function describe(type: AvroType): string {
  return 'name' in type ? `${type.kind} ${type.name}` : type.kind
}
