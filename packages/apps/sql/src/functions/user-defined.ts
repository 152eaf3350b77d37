/** Functions from the operator's modules. They are trusted code, but their results are checked. */
import { readdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ConfigError } from '@naru/model'
import { resolveType } from '../analyzer/type-syntax.ts'
import type { StatementOf } from '../parser/ast.ts'
import { parseStatement } from '../parser/parse.ts'
import { arrayOf, type SqlType } from '../types/sql-type.ts'
import type { Row, SqlValue } from '../types/value.ts'
import { builtInFunctions } from './built-in.ts'
import type { Aggregator, FunctionDefinition, FunctionRegistry } from './definition.ts'
import { toValue } from './foreign-values.ts'

type Callback = (...values: never[]) => unknown

/** An element of a module's `functions` export. Types are SQL text. Equal names are overloads. */
export interface UserFunction {
  readonly name: string
  readonly description?: string
  readonly parameters: readonly string[]
  readonly returns: string
  /** Defines a scalar function. It is not called if an argument is NULL. */
  readonly evaluate?: Callback
  /** Defines a table function. Returns an array with the value of each row. */
  readonly rows?: Callback
  /** Defines an aggregate function. The callbacks must not mutate a state. */
  readonly aggregate?: {
    readonly stateType: string
    readonly initial: Callback
    /** Takes the state and the arguments, which may be NULL. So does `undo`. */
    readonly add: Callback
    readonly undo?: Callback
    readonly merge: Callback
    /** Default: the state. */
    readonly result?: Callback
  }
}

/** The built-in functions and those of the modules in `directory`, if it is not empty. */
export async function loadFunctions(directory: string): Promise<FunctionRegistry> {
  const functions = new Map(builtInFunctions)
  let where = directory
  try {
    const files = directory === '' ? [] : await readdir(directory)
    for (const file of files.filter((name) => /\.m?[jt]s$/.test(name)).sort()) {
      where = resolve(directory, file)
      const exported: unknown = (await import(pathToFileURL(where).href)).functions
      if (!Array.isArray(exported))
        throw new Error('The module must export an array named functions')
      for (const entry of exported) register(functions, definitionOf(entry))
    }
  } catch (error) {
    const message = `Cannot load functions: ${(error as Error).message}`
    const hint = 'See "User-defined functions" in docs/reference/services/sql.md'
    throw new ConfigError('NARU-CFG-003', { message, where, hint })
  }
  return functions
}

function register(functions: Map<string, FunctionDefinition>, added: FunctionDefinition): void {
  const { name } = added
  if (functions.get(name)?.isReplaceable) functions.delete(name)
  else if (functions.has(name) && functions.get(name) === builtInFunctions.get(name))
    throw new Error(`${name} is a built-in function`)
  const { kind = added.kind, overloads = [] } = functions.get(name) ?? {}
  if (kind !== added.kind) throw new Error(`${name} is already a ${kind} function`)
  functions.set(name, {
    ...added,
    overloads: [...overloads, ...added.overloads],
  } as FunctionDefinition)
}

function definitionOf(entry: UserFunction): FunctionDefinition {
  const { name, description = '', evaluate, rows, aggregate } = entry
  if (typeof name !== 'string' || !/^[a-z_]\w*$/i.test(name)) {
    throw new Error(`A function's name must be an identifier, got ${name}`)
  }
  if (!Array.isArray(entry.parameters)) throw new Error(`${name} must have an array of parameters`)
  const common = { name: name.toUpperCase(), description }
  const returns = parseType(entry.returns)
  const signature = { parameters: entry.parameters.map(parseType), returns }
  if (evaluate !== undefined) {
    const apply = checked(name, evaluate, returns)
    return { ...common, kind: 'scalar', overloads: [{ ...signature, create: () => apply }] }
  }
  if (rows !== undefined) {
    const apply = checked(name, rows, arrayOf(returns)) as (...values: SqlValue[]) => Row
    return { ...common, kind: 'table', overloads: [{ ...signature, create: () => apply }] }
  }
  if (aggregate === undefined) throw new Error(`${name} must have evaluate, rows or aggregate`)
  const stateType = parseType(aggregate.stateType)
  const step = (callback: Callback) => {
    const apply = checked(name, callback, stateType)
    return (state: SqlValue, values: Row) => apply(state, ...values)
  }
  const aggregator: Aggregator = {
    stateType,
    initial: checked(name, aggregate.initial, stateType),
    add: step(aggregate.add),
    ...(aggregate.undo && { undo: step(aggregate.undo) }),
    merge: checked(name, aggregate.merge, stateType),
    result: checked(name, aggregate.result ?? ((state) => state), returns),
  }
  return { ...common, kind: 'aggregate', overloads: [{ ...signature, create: () => aggregator }] }
}

function parseType(text: string): SqlType {
  const { type } = parseStatement(`CREATE TYPE T AS ${text}`) as StatementOf<'createType'>
  return resolveType(type, new Map())
}

function checked(name: string, callback: Callback, type: SqlType) {
  if (typeof callback !== 'function') throw new Error(`${name} lacks a callback, got ${callback}`)
  return (...values: SqlValue[]) => toValue(callback(...(values as never[])), type)
}
