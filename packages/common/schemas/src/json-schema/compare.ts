/**
 * Finds the differences between two JSON schemas, under the names that Confluent's registry gives
 * them. A difference is a problem if the reader may reject data that the writer allows. A *sum
 * type* is an `anyOf` or `oneOf`, and a *product type* an `allOf`. model.ts describes the nodes.
 */
import { compareGraphs, type Finding } from '../comparison.ts'
import type { Budget } from '../limits.ts'
import type { CompatibilityPolicy } from '../types.ts'
import { compareArrays, compareObjects } from './compare-containers.ts'
import { compareBounds, compareNumbers, compareStrings, compareValues } from './compare-scalars.ts'
import { type Context, tightened } from './context.ts'
import { maximumMatching } from './matching.ts'
import { type CombinedNode, dereference, type SchemaNode } from './model.ts'
import { patternMatcher } from './patterns.ts'
import { identityOf } from './values.ts'

const annotations = Object.entries({
  $id: 'ID_CHANGED',
  id: 'ID_CHANGED',
  title: 'TITLE_CHANGED',
  description: 'DESCRIPTION_CHANGED',
  default: 'DEFAULT_CHANGED',
})

export function compareJsonSchemas(
  writer: SchemaNode,
  reader: SchemaNode,
  policy: CompatibilityPolicy,
  budget: Budget,
): Finding[] {
  const matches = patternMatcher(budget)
  const roots = { writer: dereference(writer), reader: dereference(reader) }
  const findings = compareGraphs(roots, budget, (written, read, { report, compare }) =>
    compareNodes(written, read, {
      report,
      budget,
      policy,
      matches,
      compare: (left, right) => compare(dereference(left), dereference(right)),
    }),
  )
  return findings.map((finding) => ({ ...finding, path: `#${finding.path || '/'}` }))
}

function compareNodes(writer: SchemaNode, reader: SchemaNode, context: Context): void {
  if (writer.kind !== reader.kind) {
    compareKinds(writer, reader, context)
    return
  }
  compareAnnotations(writer, reader, context)
  if ('bounds' in writer && 'bounds' in reader) compareBounds(writer.bounds, reader.bounds, context)
  if (writer.kind === 'string' && reader.kind === 'string') compareStrings(writer, reader, context)
  if (writer.kind === 'number' && reader.kind === 'number') compareNumbers(writer, reader, context)
  if (writer.kind === 'object' && reader.kind === 'object') compareObjects(writer, reader, context)
  if (writer.kind === 'array' && reader.kind === 'array') compareArrays(writer, reader, context)
  if ('members' in writer && 'members' in reader) compareCombined(writer, reader, context)
  if ('values' in writer && 'values' in reader) {
    compareValues(writer.kind, writer.values, reader.values, context)
  }
  if (writer.kind === 'not' && reader.kind === 'not') {
    compareNegated(writer.negated, reader.negated, context)
  }
}

function compareAnnotations(writer: SchemaNode, reader: SchemaNode, context: Context): void {
  for (const [keyword, kind] of annotations) {
    const [before, after] = [writer, reader].map(({ source }) => {
      const value = source?.get(keyword)
      return value === undefined ? value : identityOf(value, context.budget)
    })
    if (before !== after) context.report.add(kind, '')
  }
}

/** Nodes of different kinds are compatible mainly if one of them wraps the other. */
function compareKinds(writer: SchemaNode, reader: SchemaNode, { report, compare }: Context): void {
  const wrapper = [writer, reader].find((node) => node.kind === 'combined')
  if (wrapper) {
    const isReader = wrapper === reader
    const isSingleton = wrapper.members.length === 1
    const acceptsAnyMatch = isSingleton || isReader === (wrapper.combinator !== 'allOf')
    for (const member of acceptsAnyMatch ? wrapper.members : []) {
      const nested = isReader ? compare(writer, member) : compare(member, reader)
      if (!nested.isCompatible) continue
      report.include('', nested)
      if (!isSingleton) report.add(isReader ? 'SUM_TYPE_EXTENDED' : 'PRODUCT_TYPE_NARROWED', '')
      return
    }
  }
  if (writer.kind === 'false' || reader.kind === 'any') return
  // Kafka Connect has represented decimals both as strings and as numbers.
  if ([writer, reader].every(({ source }) => source?.get('connect.type') === 'bytes')) return
  report.add('TYPE_CHANGED', '', tightened('the type', describe(writer), describe(reader)))
}

function compareNegated(
  writer: SchemaNode,
  reader: SchemaNode,
  { report, compare }: Context,
): void {
  if (compare(reader, writer).isCompatible) {
    report.add('NOT_TYPE_NARROWED', '/not')
    return
  }
  report.add('NOT_TYPE_EXTENDED', '/not', {
    reason: 'the reader excludes values that the writer allows',
    readerFix: 'Exclude no more under "not" than the previous schema does',
    writerFix: 'Exclude at least as much under "not" as the previous schema does',
  })
}

function compareCombined(writer: CombinedNode, reader: CombinedNode, context: Context): void {
  const { report } = context
  const [before, after] = [writer.members.length, reader.members.length]
  const problem = tightened('the schema', describe(writer), describe(reader))
  if (writer.combinator !== reader.combinator) {
    const isWider =
      reader.combinator === 'anyOf' ||
      (before === 1 && (after === 1 || reader.combinator === 'oneOf')) ||
      (after === 1 && writer.combinator === 'allOf')
    if (!isWider) {
      report.add('COMBINED_TYPE_CHANGED', '', problem)
      return
    }
    report.add('COMBINED_TYPE_EXTENDED', '')
  }
  if (after > before) {
    if (reader.combinator === 'allOf') report.add('PRODUCT_TYPE_EXTENDED', '', problem)
    else report.add('SUM_TYPE_EXTENDED', '')
  } else if (after < before) {
    if (writer.combinator === 'allOf') report.add('PRODUCT_TYPE_NARROWED', '')
    else report.add('SUM_TYPE_NARROWED', '', problem)
  }
  compareMembers(writer, reader, context)
}

/** Each member of the shorter list needs a compatible partner of its own. */
function compareMembers(writer: CombinedNode, reader: CombinedNode, context: Context): void {
  const { report, compare, budget } = context
  budget.spend(writer.members.length + reader.members.length)
  const isEdge = (written: SchemaNode, read: SchemaNode) => compare(written, read).isCompatible
  const writerOf = maximumMatching(writer.members, reader.members, isEdge, budget)
  const readerOf = new Map(writerOf.entries().map(([read, written]) => [written, read]))
  writer.members.forEach((written, index) => {
    const read = readerOf.get(written)
    if (read) report.include(`/${writer.combinator}/${index}`, compare(written, read))
  })
  const written = writer.members.find((member) => !readerOf.has(member))
  const read = reader.members.find((member) => !writerOf.has(member))
  if (!written || !read) return
  // An unmatched pair is incompatible, or the matching would not be maximal.
  const cause = compare(written, read).findings.find(({ problem }) => problem)
  if (!cause?.problem) return
  const location = cause.path === '' ? '' : ` at ${cause.path}`
  report.add('COMBINED_TYPE_SUBSCHEMAS_CHANGED', '', {
    ...cause.problem,
    reason: `the ${nameOf(written)} subschema has no compatible counterpart${location}: ${cause.problem.reason}`,
  })
}

function describe(node: SchemaNode): string {
  if (node.kind !== 'combined') return nameOf(node)
  const { combinator, members } = node
  return `${combinator}(${members.length > 5 ? `${members.length} schemas` : members.map(nameOf).join(', ')})`
}

function nameOf(schema: SchemaNode): string {
  const node = dereference(schema)
  if (node.kind === 'combined') return node.combinator
  return node.kind === 'number' && node.isInteger ? 'integer' : node.kind
}
