import { didYouMean, locate, SqlError } from '../errors.ts'
import type { Name, TypeSyntax } from '../parser/ast.ts'
import * as types from '../types/sql-type.ts'

export type CustomTypes = Pick<ReadonlyMap<string, types.SqlType>, 'get' | 'keys'>

const primitives: ReadonlyMap<string, types.SqlType> = new Map([
  ...[types.BOOLEAN, types.INTEGER, types.BIGINT, types.DOUBLE, types.STRING, types.BYTES]
    .concat(types.DATE, types.TIME, types.TIMESTAMP)
    .map((type) => [type.kind, type] as const),
  ['INT', types.INTEGER],
  ['VARCHAR', types.STRING],
])

/** Names from PostgreSQL and Flink. They are not reserved: a custom type hides them. */
const aliases: ReadonlyMap<string, string> = new Map([
  ['TEXT', 'STRING'],
  ['BYTEA', 'BYTES'],
  ['BOOL', 'BOOLEAN'],
  ['FLOAT', 'DOUBLE'],
  ['NUMERIC', 'DECIMAL'],
  ['TIMESTAMP_LTZ', 'TIMESTAMP'],
])

export const isBuiltInType = (name: string) => primitives.has(name) || name === 'DECIMAL'

export function resolveType(syntax: TypeSyntax, custom: CustomTypes): types.SqlType {
  const resolve = (node: TypeSyntax): types.SqlType => {
    if (node.kind === 'array') return types.arrayOf(resolve(node.item))
    if (node.kind === 'map') return types.mapOf(resolve(node.key), resolve(node.value))
    if (node.kind === 'named')
      return locate(node.at, () => namedType(node.name, node.parameters, custom))
    checkUnique('field', node.fields)
    return types.structOf(node.fields.map(({ name, type }) => ({ name, type: resolve(type) })))
  }
  const type = resolve(syntax)
  locate(syntax.at, () => types.checkTypeSize(type))
  return type
}

function namedType(written: string, parameters: readonly number[], custom: CustomTypes) {
  const alias = aliases.get(written)
  const name = alias !== undefined && custom.get(written) === undefined ? alias : written
  if (name === 'DECIMAL') {
    const [precision, scale, extra] = parameters
    if (precision === undefined || scale === undefined || extra !== undefined) {
      const hint = 'DECIMAL(10, 2) has ten digits, two of them after the point.'
      throw new SqlError('INVALID_TYPE', 'DECIMAL requires a precision and a scale', { hint })
    }
    return types.decimalOf(precision, scale)
  }
  const type = primitives.get(name) ?? custom.get(name)
  if (type === undefined) {
    const hint = didYouMean(name, [...primitives.keys(), 'DECIMAL', ...custom.keys()])
    throw new SqlError('UNKNOWN_TYPE', `Type ${name} does not exist`, { hint })
  }
  const isMillis = /^TIME(STAMP)?$/.test(name) && parameters.join() === '3'
  if (parameters.length === 0 || isMillis) return type
  if (/^TIME(STAMP)?$/.test(name)) {
    const hint =
      'To keep more digits, declare a STRING for ISO 8601 text or a Protobuf time, and a BIGINT for a count of microseconds.'
    const message = `The precision of ${written} must be 3, got ${parameters.join(', ')}`
    throw new SqlError('INVALID_TYPE', message, { hint })
  }
  const hint = type.kind === 'STRING' ? 'Strings have no maximum length. Omit it.' : undefined
  throw new SqlError('INVALID_TYPE', `${written} takes no parameters`, { hint })
}

export function checkUnique(subject: string, names: readonly Name[], hint?: string): void {
  const seen = new Set<string>()
  for (const { name, at } of names) {
    if (seen.has(name)) {
      const message = `Duplicate ${subject} name ${types.formatName(name)}`
      throw new SqlError('DUPLICATE_NAME', message, { at, hint })
    }
    seen.add(name)
  }
}
