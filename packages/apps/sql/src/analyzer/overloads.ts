/** Chooses the overload of a function that needs the least coercion. */
import { SqlError } from '../errors.ts'
import type { FunctionDefinition, ParameterType, Signature } from '../functions/definition.ts'
import type { Expression } from '../parser/ast.ts'
import { asDecimalType, commonType, isCoercible, narrowsExactly } from '../types/coercion.ts'
import * as types from '../types/sql-type.ts'
import { callOf, convert, type Typed } from './typed.ts'

type SqlType = types.SqlType
type Bindings = Map<string, SqlType>

/** Exceeds the cost of widening all arguments of a call. */
const narrowingCost = 2 ** 24

/** A lambda can only be typed once an overload supplies the types of its parameters. */
export type Argument =
  | Typed
  | { readonly kind: 'timeUnit'; readonly value: Typed }
  | { readonly kind: 'untyped'; readonly arity: number; check(parameters: SqlType[]): Typed }

/** The parameter that each of `count` arguments goes to. */
export function spread({ parameters, variadic }: Signature, count: number) {
  if (variadic === undefined) return count === parameters.length ? parameters : undefined
  const repeats = count - parameters.length + 1
  if (repeats < 0) return undefined
  return parameters.flatMap((parameter, index) =>
    index === variadic ? Array.from({ length: repeats }, () => parameter) : [parameter],
  )
}

/** @param narrows Whether an integer may become a narrower one, if no overload is wide enough. */
export function resolveCall(
  definition: FunctionDefinition,
  args: readonly Argument[],
  syntax: Expression,
  narrows = false,
): Typed {
  const signatures: readonly Signature[] = definition.overloads
  const [best, runnerUp] = signatures
    .flatMap((signature, overload) => {
      const result = match(signature, args)
      const isAllowed = result !== undefined && (narrows || result.cost < narrowingCost)
      return isAllowed ? { ...result, signature, overload } : []
    })
    .sort((a, b) => a.cost - b.cost)
  if (best === undefined) throw noMatch(definition, args, syntax)
  const isUntyped = args.length > 0 && args.every((each) => 'type' in each && isNull(each.type))
  if (isUntyped && runnerUp?.cost === best.cost) {
    const message = `${definition.name} has several signatures for arguments that are all NULL`
    throw new SqlError('NO_MATCHING_SIGNATURE', message, { hint: 'Give one a type with CAST.' })
  }
  const { signature, overload, bindings } = best
  const operands = best.operands()
  const { returns } = signature
  const type =
    typeof returns === 'function' ? returns(callOf(operands)) : instantiate(returns, bindings)
  return { kind: 'call', definition, overload, type, operands, syntax }
}

function match(signature: Signature, args: readonly Argument[]) {
  const parameters = spread(signature, args.length)
  if (parameters === undefined) return undefined
  const bindings: Bindings = new Map()
  let cost = signature.variadic === undefined ? 0 : 0.5
  const pairs = args.map((argument, i) => ({ argument, parameter: parameters[i] as ParameterType }))
  for (const { argument, parameter } of pairs) {
    if (argument.kind === 'untyped') {
      const fits = parameter.kind === 'LAMBDA' && parameter.parameters.length === argument.arity
      if (!fits) return undefined
    } else if (argument.kind !== 'timeUnit') cost += bind(parameter, argument.type, bindings)
    else if (parameter.kind !== 'TIME_UNIT') return undefined
  }
  if (cost === Infinity) return undefined
  const operands: (() => Typed)[] = []
  for (const { argument, parameter } of pairs) {
    if (argument.kind === 'timeUnit') operands.push(() => argument.value)
    else if (argument.kind !== 'untyped') {
      operands.push(() => convert(argument, instantiate(parameter, bindings, argument.type)))
    } else if (parameter.kind === 'LAMBDA') {
      const lambda = argument.check(parameter.parameters.map((type) => instantiate(type, bindings)))
      const before = instantiate(parameter.returns, bindings)
      cost += bind(parameter.returns, lambda.type, bindings)
      const type = instantiate(parameter.returns, bindings, lambda.type)
      // The lambda has been typed with the earlier binding, so its result cannot widen that.
      if (!types.containsType(before, isNull) && !types.sameType(before, type)) return undefined
      operands.push(() => ({
        ...lambda,
        type,
        operands: lambda.operands.map((o) => convert(o, type)),
      }))
    }
  }
  if (cost === Infinity) return undefined
  return { cost, bindings, operands: () => operands.map((operand) => operand()) }
}

const isNull = ({ kind }: SqlType) => kind === 'NULL'

/** The cost of passing `type` for `parameter`, or infinity. Binds generics as a side effect. */
function bind(parameter: ParameterType, type: SqlType, bindings: Bindings): number {
  if (parameter.kind === 'LAMBDA' || parameter.kind === 'TIME_UNIT') return Infinity
  if (type.kind === 'NULL') return 0
  switch (parameter.kind) {
    case 'ANY':
      return 0.02
    case 'GENERIC': {
      const bound = bindings.get(parameter.name) ?? type
      const common = commonType(bound, type)
      if (common === undefined) return Infinity
      bindings.set(parameter.name, common)
      return types.sameType(bound, type) ? 0.01 : 4
    }
    case 'ARRAY':
      return type.kind === 'ARRAY' ? bind(parameter.item, type.item, bindings) : Infinity
    case 'MAP':
      if (type.kind !== 'MAP') return Infinity
      return bind(parameter.key, type.key, bindings) + bind(parameter.value, type.value, bindings)
    case 'ANY_DECIMAL':
      return types.isNumeric(type) && type.kind !== 'DOUBLE'
        ? distance(type.kind, 'DECIMAL')
        : Infinity
    default:
      if (types.sameType(type, parameter)) return 0
      if (isCoercible(type, parameter)) return distance(type.kind, parameter.kind) || 1
      return narrowsExactly(type, parameter)
        ? narrowingCost + distance(parameter.kind, type.kind)
        : Infinity
  }
}

function distance(from: SqlType['kind'], to: SqlType['kind']): number {
  return types.numericKinds.indexOf(to) - types.numericKinds.indexOf(from)
}

/** The type that `parameter` stands for, given the type of its argument. */
function instantiate(
  parameter: ParameterType,
  bindings: Bindings,
  actual: SqlType = types.NULL,
): SqlType {
  const [first, second] = types.childTypes(actual)
  switch (parameter.kind) {
    case 'GENERIC':
      return bindings.get(parameter.name) ?? types.NULL
    case 'ANY_DECIMAL':
      return actual.kind === 'NULL' ? types.decimalOf(1, 0) : asDecimalType(actual)
    case 'ARRAY':
      return types.arrayOf(instantiate(parameter.item, bindings, first))
    case 'MAP':
      return types.mapOf(
        instantiate(parameter.key, bindings, first),
        instantiate(parameter.value, bindings, second),
      )
    case 'ANY':
    case 'LAMBDA':
    case 'TIME_UNIT':
      return actual
    default:
      return parameter
  }
}

export function formatParameter(parameter: ParameterType): string {
  switch (parameter.kind) {
    case 'GENERIC':
      return parameter.name
    case 'ANY_DECIMAL':
      return 'DECIMAL'
    case 'ARRAY':
      return `ARRAY<${formatParameter(parameter.item)}>`
    case 'MAP':
      return `MAP<${formatParameter(parameter.key)}, ${formatParameter(parameter.value)}>`
    case 'LAMBDA':
      return `(${parameter.parameters.map(formatParameter).join(', ')}) => ${formatParameter(parameter.returns)}`
    case 'ANY':
    case 'TIME_UNIT':
      return parameter.kind
    default:
      return types.formatType(parameter)
  }
}

function noMatch(
  { name, overloads }: FunctionDefinition,
  args: readonly Argument[],
  { at }: Expression,
) {
  const given = args.map((argument) => {
    if (argument.kind === 'timeUnit') return 'TIME_UNIT'
    return argument.kind === 'untyped' ? 'lambda' : types.formatType(argument.type)
  })
  const signatures = overloads.map(({ parameters, variadic }: Signature) => {
    const list = parameters.map((type, i) => formatParameter(type) + (i === variadic ? '...' : ''))
    return `${name}(${list.join(', ')})`
  })
  return new SqlError(
    'NO_MATCHING_SIGNATURE',
    `${name} cannot be called with (${given.join(', ')})`,
    {
      at,
      hint: `It accepts ${[...new Set(signatures)].join(', ')}.`,
    },
  )
}
