/**
 * Objects and arrays. A content model is open if it allows any undeclared member, closed if it
 * allows none, and partially open if such a member must match a schema.
 */
import { join } from '../collections.ts'
import { type Problem, segment } from '../comparison.ts'
import { abbreviate } from '../limits.ts'
import { kindPrefix } from './compare-scalars.ts'
import { type Context, ifStrict, tightened } from './context.ts'
import { type ArrayNode, dereference, type ObjectNode, type SchemaNode } from './model.ts'

type Container = ObjectNode | ArrayNode
type ContentModel = 'open' | 'closed' | SchemaNode

/** A property or tuple item that only one side declares. */
interface Member {
  readonly noun: 'PROPERTY' | 'ITEM'
  readonly label: string
  readonly path: string
  readonly schema: SchemaNode
  /** How the other side treats it. */
  readonly model: ContentModel
}

export function compareObjects(writer: ObjectNode, reader: ObjectNode, context: Context): void {
  const { report, compare, budget } = context
  for (const [name, written, read] of join(writer.properties, reader.properties)) {
    const path = `/properties${segment(budget.text(name))}`
    const label = `property "${abbreviate(name)}"`
    const isRequired = reader.required.has(name)
    const member = (schema: SchemaNode, other: ObjectNode): Member => ({
      noun: 'PROPERTY',
      label,
      path,
      schema,
      model: propertyModel(other, name, context),
    })
    if (written && read) {
      if (writer.required.has(name) !== isRequired) {
        const at = `/required${segment(name)}`
        if (!isRequired) report.add('REQUIRED_ATTRIBUTE_REMOVED', at)
        else if (hasDefault(read)) report.add('REQUIRED_ATTRIBUTE_WITH_DEFAULT_ADDED', at)
        else report.add('REQUIRED_ATTRIBUTE_ADDED', at, newlyRequired(label))
      }
      report.include(path, compare(written, read))
    } else if (written) {
      memberRemoved(member(written, reader), context)
    } else if (read) {
      propertyAdded(member(read, writer), isRequired, context)
    }
  }
  compareDependencies(writer, reader, context)
  compareUndeclared(writer, reader, context)
}

export function compareArrays(writer: ArrayNode, reader: ArrayNode, context: Context): void {
  const { report, compare } = context
  if (writer.items && reader.items) report.include('/items', compare(writer.items, reader.items))
  else if (writer.items) report.add('SCHEMA_REMOVED', '/items')
  else if (reader.items)
    report.add('SCHEMA_ADDED', '/items', tightened('items', undefined, 'a schema'))
  for (let index = 0; index < Math.max(writer.tuple.length, reader.tuple.length); index++) {
    const [written, read] = [writer.tuple[index], reader.tuple[index]]
    const path = `/items/${index}`
    const member = (schema: SchemaNode, other: ArrayNode): Member => ({
      noun: 'ITEM',
      label: `item ${index}`,
      path,
      schema,
      model: contentModel(other),
    })
    if (written && read) report.include(path, compare(written, read))
    else if (written) memberRemoved(member(written, reader), context)
    else if (read) itemAdded(member(read, writer), context)
  }
  compareUndeclared(writer, reader, context)
  if (writer.isUnique === reader.isUnique) return
  if (writer.isUnique) report.add('UNIQUE_ITEMS_REMOVED', '/uniqueItems')
  else report.add('UNIQUE_ITEMS_ADDED', '/uniqueItems', tightened('uniqueItems', 'false', 'true'))
}

function contentModel({ additional, unevaluated }: Container): ContentModel {
  const rest = additional ?? (unevaluated?.kind === 'any' ? undefined : unevaluated)
  return rest?.kind === 'false' ? 'closed' : (rest ?? 'open')
}

function propertyModel(object: ObjectNode, name: string, { matches }: Context): ContentModel {
  for (const [pattern, schema] of object.patternProperties)
    if (matches(pattern, name)) return schema
  const model = contentModel(object)
  // Confluent never considers an object with patternProperties to be open.
  return model === 'open' && object.patternProperties.size > 0 ? 'closed' : model
}

function memberRemoved(member: Member, context: Context): void {
  const { noun, label, path, schema, model } = member
  const { report } = context
  if (model === 'open') {
    report.add(`${noun}_REMOVED_FROM_OPEN_CONTENT_MODEL`, path)
  } else if (model !== 'closed') {
    checkCovered(member, 'REMOVED', report.include(path, context.compare(schema, model)), context)
  } else if (dereference(schema).kind === 'false') {
    report.add(`${noun}_WITH_FALSE_REMOVED_FROM_CLOSED_CONTENT_MODEL`, path)
  } else {
    const problem = {
      reason: `the writer declares ${label}, which the reader's closed content model rejects`,
      readerFix: `Keep ${label}`,
      writerFix: `Remove ${label}`,
    }
    report.add(
      `${noun}_REMOVED_FROM_CLOSED_CONTENT_MODEL`,
      path,
      noun === 'ITEM' ? problem : ifStrict(context, problem),
    )
  }
}

function propertyAdded(member: Member, isRequired: boolean, context: Context): void {
  const { label, path, schema, model } = member
  const { report } = context
  if (model === 'open' && dereference(schema).kind === 'any') {
    report.add('PROPERTY_WITH_EMPTY_SCHEMA_ADDED_TO_OPEN_CONTENT_MODEL', path)
    return
  }
  if (typeof model === 'object') {
    checkCovered(member, 'ADDED', report.include(path, context.compare(model, schema)), context)
  }
  const change = `ADDED_TO_${model === 'open' ? 'OPEN' : 'UNOPEN'}_CONTENT_MODEL`
  const problem = model === 'open' ? ifStrict(context, newlyConstrained(label)) : undefined
  if (!isRequired) report.add(`OPTIONAL_PROPERTY_${change}`, path, problem)
  else if (hasDefault(schema)) report.add(`REQUIRED_PROPERTY_WITH_DEFAULT_${change}`, path, problem)
  else report.add(`REQUIRED_PROPERTY_${change}`, path, newlyRequired(label))
}

function itemAdded(member: Member, context: Context): void {
  const { label, path, schema, model } = member
  const { report } = context
  if (model === 'closed') {
    report.add('ITEM_ADDED_TO_CLOSED_CONTENT_MODEL', path)
  } else if (model !== 'open') {
    checkCovered(member, 'ADDED', report.include(path, context.compare(model, schema)), context)
  } else if (dereference(schema).kind === 'any') {
    report.add('ITEM_WITH_EMPTY_SCHEMA_ADDED_TO_OPEN_CONTENT_MODEL', path)
  } else {
    report.add('ITEM_ADDED_TO_OPEN_CONTENT_MODEL', path, newlyConstrained(label))
  }
}

function checkCovered(
  { noun, label, path }: Member,
  change: 'ADDED' | 'REMOVED',
  isCovered: boolean,
  { report }: Context,
): void {
  const kind = `${noun}_${change}_${isCovered ? 'IS' : 'NOT'}_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL`
  const isAdded = change === 'ADDED'
  const align = `Give ${label} the schema that the previous version has for undeclared members`
  const problem = {
    reason: `${label} conflicts with the ${isAdded ? 'writer' : 'reader'}'s schema for undeclared members`,
    readerFix: isAdded ? align : `Keep ${label}`,
    writerFix: isAdded ? `Keep ${label}` : align,
  }
  report.add(kind, path, isCovered ? undefined : problem)
}

function compareUndeclared(writer: Container, reader: Container, context: Context): void {
  const { report, compare } = context
  for (const group of ['additional', 'unevaluated'] as const) {
    const [written, read] = [writer[group], reader[group]]
    if (!written && !read) continue
    const keyword = group + (writer.kind === 'object' ? 'Properties' : 'Items')
    const [prefix, path] = [kindPrefix(keyword), `/${keyword}`]
    const describe = (node: SchemaNode | undefined) => {
      if (node?.kind === 'any' && group === 'unevaluated') return 'true'
      return node && (node.kind === 'false' ? 'false' : 'a schema')
    }
    const [before, after] = [describe(written), describe(read)]
    if (written && read && before === after) {
      report.include(path, compare(written, read))
    } else if (before === 'false') {
      report.add(`${prefix}_ADDED`, path)
    } else if (after === undefined || (after === 'true' && written)) {
      report.add(`${prefix}_EXTENDED`, path)
    } else {
      const problem = tightened(keyword, before, after)
      const kind = `${prefix}_${after === 'false' ? 'REMOVED' : 'NARROWED'}`
      report.add(kind, path, writer.kind === 'object' ? ifStrict(context, problem) : problem)
    }
  }
}

function compareDependencies(writer: ObjectNode, reader: ObjectNode, context: Context): void {
  const { report, compare, budget } = context
  const list = (names: ReadonlySet<string>) => budget.text(JSON.stringify([...names]))
  for (const [name, written, read] of join(writer.dependentRequired, reader.dependentRequired)) {
    const path = `/dependencies${segment(name)}`
    const problem = read && tightened('the dependency', written && list(written), list(read))
    if (!written || !read) {
      report.add(`DEPENDENCY_ARRAY_${read ? 'ADDED' : 'REMOVED'}`, path, problem)
    } else if (!read.isSubsetOf(written)) {
      const change = written.isSubsetOf(read) ? 'EXTENDED' : 'CHANGED'
      report.add(`DEPENDENCY_ARRAY_${change}`, path, problem)
    } else if (read.size < written.size) {
      report.add('DEPENDENCY_ARRAY_NARROWED', path)
    }
  }
  for (const [name, written, read] of join(writer.dependentSchemas, reader.dependentSchemas)) {
    const path = `/dependencies${segment(name)}`
    if (written && read) report.include(path, compare(written, read))
    else if (written) report.add('DEPENDENCY_SCHEMA_REMOVED', path)
    else
      report.add(
        'DEPENDENCY_SCHEMA_ADDED',
        path,
        tightened('the dependency', undefined, 'a schema'),
      )
  }
}

function hasDefault(node: SchemaNode): boolean {
  return node.source?.has('default') ?? false
}

function newlyRequired(label: string): Problem {
  return {
    reason: `the reader requires ${label} and has no default, but the writer may omit it`,
    readerFix: `Make ${label} optional, or give it a default`,
    writerFix: `Keep ${label} declared and required`,
  }
}

function newlyConstrained(label: string): Problem {
  return {
    reason: `the writer's open content model allows any value for ${label}, but the reader does not`,
    readerFix: `Remove ${label}, or give it the empty schema {}`,
    writerFix: `Keep ${label}`,
  }
}
