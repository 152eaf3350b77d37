import type { Decisions } from '../catalog/decisions.ts'
import { didYouMean, locate, SqlError } from '../errors.ts'
import { type FunctionRegistry, findFunction, type Signature } from '../functions/definition.ts'
import { concatenation } from '../functions/scalar/strings.ts'
import type { ColumnReference, Expression, FunctionCall, LambdaExpression } from '../parser/ast.ts'
import { unitLengthOf } from '../parser/literals.ts'
import type { Semantics } from '../semantics.ts'
import * as types from '../types/sql-type.ts'
import { standardCall, withComparableMaps } from './aggregate-calls.ts'
import { checkDialect, lenientBoolean, replacementOf } from './dialects.ts'
import { intervalArithmetic, misplacedInterval } from './intervals.ts'
import { operation } from './operations.ts'
import { expectType } from './operators.ts'
import { overCall } from './over-calls.ts'
import { type Argument, resolveCall, spread } from './overloads.ts'
import type { Scope } from './scope.ts'
import { type CustomTypes, checkUnique, resolveType } from './type-syntax.ts'
import { cast, constant, convert, type Typed, type TypedCall } from './typed.ts'

export interface Definitions {
  readonly functions: FunctionRegistry
  readonly types: CustomTypes
  readonly semantics: Semantics
  readonly decisions: Decisions
}

export interface CheckerOptions extends Definitions {
  readonly scope: Scope
  /** Whether WINDOWSTART and WINDOWEND are those of the query's own window. */
  readonly isWindowed?: boolean
}

const operators: FunctionRegistry = new Map([[concatenation.name, concatenation]])

/** Resolves the names in an expression and infers its type. */
export function check(expression: Expression, options: CheckerOptions): Typed {
  return new Checker(options, []).check(expression)
}

class Checker {
  readonly #options: CheckerOptions
  /** The parameters of the enclosing lambdas. */
  readonly #variables: readonly types.Field[]

  constructor(options: CheckerOptions, variables: readonly types.Field[]) {
    this.#options = options
    this.#variables = variables
  }

  check(syntax: Expression): Typed {
    return locate(syntax.at, () => {
      const typed = this.#infer(syntax)
      checkDialect(typed, this.#options.semantics)
      types.checkTypeSize(typed.type)
      return typed
    })
  }

  #infer(syntax: Expression): Typed {
    if (syntax.kind === 'literal') return constant(syntax.type, syntax.value, syntax)
    if (syntax.kind === 'column') return this.#column(syntax)
    if (syntax.kind === 'call' && !syntax.isDistinct) return this.#call(syntax)
    if (syntax.kind === 'call' || syntax.kind === 'filtered') return this.#standardCall(syntax)
    if (syntax.kind === 'over') {
      const checkAggregate = (call: Expression) => this.#standardCall(call)
      return overCall(syntax, (operand) => this.check(operand), checkAggregate)
    }
    if (syntax.kind === 'namedOver')
      throw new SqlError('MISPLACED_FUNCTION', 'A named window can only be used in a SELECT list')
    if (syntax.kind === 'lambda') throw new Error('The grammar allows lambdas only as arguments')
    if (syntax.kind === 'interval') throw misplacedInterval(syntax)
    const shifted = intervalArithmetic(syntax, (operand) => this.check(operand))
    if (shifted !== undefined) return shifted
    const written: readonly Expression[] = syntax.operands
    const operands = written.map((operand) => this.check(operand))
    if (syntax.kind !== 'cast') return operation(syntax, operands)
    const [operand, type] = [operands[0] as Typed, resolveType(syntax.type, this.#options.types)]
    const parsesBoolean = operand.type.kind === 'STRING' && type.kind === 'BOOLEAN'
    if (parsesBoolean && this.#options.semantics === 'ksqldb')
      return lenientBoolean(operand, syntax)
    return cast(syntax.isLiteral ? convert(operand, type) : operand, type, syntax)
  }

  #column(syntax: ColumnReference): Typed {
    const { scope, isWindowed } = this.#options
    if (syntax.source === undefined) {
      const index = this.#variables.findLastIndex(({ name }) => name === syntax.name)
      const variable = this.#variables[index]
      if (variable) return { kind: 'variable', index, type: variable.type, operands: [], syntax }
    }
    const index = ['WINDOWSTART', 'WINDOWEND'].indexOf(syntax.name)
    if (isWindowed && index >= 0) {
      return { kind: 'windowBound', index, type: types.BIGINT, operands: [], syntax }
    }
    const { source, name, at } = syntax
    const isClock = ['CURRENT_TIMESTAMP', 'LOCALTIMESTAMP', 'CURRENT_DATE'].includes(name)
    if (isClock && source === undefined && scope.named(name).length === 0)
      return this.#call({ kind: 'call', name, operands: [], at })
    return { ...scope.read(scope.find(syntax), syntax.at), syntax }
  }

  #standardCall(syntax: Expression): TypedCall {
    const [call, condition] = syntax.kind === 'filtered' ? syntax.operands : [syntax]
    const plain = this.#call(call as FunctionCall)
    const filter = condition && expectType('FILTER', types.BOOLEAN, this.check(condition))
    return standardCall(plain, filter, syntax)
  }

  #call(syntax: FunctionCall): Typed {
    const { functions, semantics, decisions } = this.#options
    const definition = findFunction(
      syntax.name === '||' ? operators : functions,
      syntax.name,
      semantics,
      decisions,
    )
    if (definition === undefined) {
      const hint =
        replacementOf(syntax.name) ??
        didYouMean(syntax.name, functions.keys()) ??
        'SHOW FUNCTIONS lists them.'
      throw new SqlError('UNKNOWN_FUNCTION', `Function ${syntax.name} does not exist`, { hint })
    }
    const signatures: readonly Signature[] = definition.overloads
    const takesUnit = (index: number) =>
      signatures.some((each) => spread(each, syntax.operands.length)?.[index]?.kind === 'TIME_UNIT')
    const args = syntax.operands.map((operand, index): Argument => {
      if (operand.kind === 'lambda') return this.#lambda(operand)
      if (operand.kind !== 'column' || !unitLengthOf(operand.name) || !takesUnit(index))
        return this.check(operand)
      return { kind: 'timeUnit', value: constant(types.STRING, operand.name, operand) }
    })
    if (syntax.name === 'COUNT' && args.length === 0 && !syntax.isDistinct)
      args.push(constant(types.BIGINT, 1n, syntax))
    return withComparableMaps(resolveCall(definition, args, syntax, semantics === 'standard'))
  }

  #lambda(syntax: LambdaExpression): Argument {
    const { parameters, at } = syntax
    checkUnique(
      'lambda parameter',
      parameters.map((name) => ({ name, at })),
    )
    // Overloads often agree on the parameters. Checking again would be exponential in the nesting.
    const checked = new Map<string, Typed>()
    const arity = parameters.length
    const check = (parameterTypes: types.SqlType[]): Typed => {
      const own = parameterTypes.map((type, index) => ({ name: parameters[index] as string, type }))
      const key = types.formatType(types.structOf(own))
      const body =
        checked.get(key) ??
        new Checker(this.#options, [...this.#variables, ...own]).check(syntax.operands[0])
      checked.set(key, body)
      return { kind: 'lambda', arity, type: body.type, operands: [body], syntax }
    }
    return { kind: 'untyped', arity, check }
  }
}
