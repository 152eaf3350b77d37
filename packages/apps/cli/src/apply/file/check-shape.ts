/** Validates the data of a file against the schema. */
import { nearestName } from '@naru/model'
import { Value, type ValueError, ValueErrorType, ValuePointer } from '@sinclair/typebox/value'
import { isOperational } from '../config-keys.ts'
import type { Problem } from '../state.ts'
import { expected, fileSchema, type ResourceFile } from './file-schema.ts'

export const maxProblems = 100

/** `valid` is the data without its invalid parts, so that the rest can be checked further. */
export function checkShape(data: unknown): { valid: ResourceFile; problems: Problem[] } {
  const empty = { apiVersion: 'naru/v1' } as const
  const errors = new Map<string, ValueError>()
  for (const error of Value.Errors(fileSchema, data)) {
    if (!errors.has(error.path)) errors.set(error.path, error)
    if (errors.size > maxProblems) break
  }
  const problems = [...errors.values()].map(problemOf)
  if (errors.has('') || errors.size > maxProblems) return { valid: empty, problems }
  if (errors.size === 0) return { valid: data as ResourceFile, problems }
  // YAML aliases make several places share one object. The copy separates them, so that removing an
  // invalid field in one place does not remove it where it is valid.
  const valid = JSON.parse(JSON.stringify(data))
  for (const error of errors.values()) remove(valid, error)
  return { valid, problems }
}

/** Removes a field, or the entry that is useless without it. A list keeps its positions. */
function remove(data: unknown, { path, type }: ValueError): void {
  const segments = [...ValuePointer.Format(path)]
  const isRequired = /^\/(acls\/\d+\/(principal|operations)|connectors\/[^/]*\/config)$/.test(path)
  const isEntry = isRequired || /^\/schemas\/[^/]*\/versions\//.test(path)
  if (isEntry) segments.length = segments[0] === 'schemas' ? 4 : 2
  else if (type === ValueErrorType.ObjectRequiredProperty) return
  const last = segments.pop() as string
  const parent = segments.reduce((value, key) => Object(value)[key], data)
  Reflect.deleteProperty(Object(parent), last)
}

function problemOf({ type, path: pointer, schema, value }: ValueError): Problem {
  const path = [...ValuePointer.Format(pointer)]
  const name = path.at(-1) ?? 'The file'
  if (type === ValueErrorType.ObjectRequiredProperty)
    return { path, message: `${name} is required` }
  // YAML can read `password:secret`, without a space, as one key. Messages therefore quote only
  // keys that look like names.
  const isPrintable = /^[\w. -]{1,100}$/.test(name)
  if (type === ValueErrorType.ObjectAdditionalProperties) {
    if (isOperational(name)) return { path, message: `${name} is managed by the cluster` }
    const nearest = nearestName(name, Object.keys(schema['properties']))
    const hint = nearest === undefined ? '' : `; did you mean ${nearest}?`
    return { path, message: `Unknown key${isPrintable ? ` ${name}` : ''}${hint}` }
  }
  const isItem = /^\d+$/.test(name) && path[0] !== 'brokerConfigs'
  const subject = isItem ? `An entry of ${path.at(-2)}` : isPrintable ? name : 'The value'
  const maySecret = path.length === 0 || path[0] === 'users' || path[0] === 'connectors'
  const expectation = Reflect.get(schema, expected)
  const hint = value === null && expectation === 'a map' ? '; write {} for an empty one' : ''
  return { path, message: `${subject} must be ${expectation}${got(value, maySecret)}${hint}` }
}

function got(value: unknown, maySecret: boolean): string {
  if (value === null) return ', got nothing'
  if (typeof value === 'object') return Array.isArray(value) ? ', got a list' : ', got a map'
  return maySecret ? '' : `, got ${JSON.stringify(value).slice(0, 100)}`
}
