import { type Span, SqlError } from '../errors.ts'
import { STRING } from '../types/sql-type.ts'
import type { ArithmeticOperator, ComparisonOperator, Expression, PatternOperator } from './ast.ts'
import type { Rule } from './grammar.ts'
import { literal } from './literals.ts'
import { overOf } from './named-windows.ts'
import { OverGrammar } from './over-grammar.ts'
import { weightOf } from './queries.ts'
import { ComparisonSymbol, ProductSymbol, SignSymbol, Text } from './tokens.ts'

/** Later stages recurse over expressions. A chain such as `a + b + c` is as deep as it is long. */
const maxDepth = 500
/** `CASE x WHEN ...` repeats its operand, so nesting could multiply the size. */
const maxSize = 100_000

const unranked = [
  'RANK and DENSE_RANK are not supported',
  'Use ROW_NUMBER, or a batch query.',
] as const
/** The message and the hint for each function that `OVER` does not accept here. */
const rejectedOver = new Map<string, readonly [string, string]>([
  ['ROW_NUMBER', ['ROW_NUMBER must be a whole column of a SELECT list', 'Use a subquery.']],
  ['LEAD', ['LEAD is not supported: a next row may never come', 'Use LAG on the later row.']],
  ['RANK', unranked],
  ['DENSE_RANK', unranked],
])

const timeRoundings = new Map([
  ['FLOOR', 'DATE_TRUNC'],
  ['CEIL', 'DATE_CEIL'],
  ['CEILING', 'DATE_CEIL'],
])

type Unplaced<T = Expression> = T extends unknown ? Omit<T, 'at'> : never
type Suffix = (left: Expression) => Unplaced

/** Rules from the lowest precedence to the highest. */
export class ExpressionGrammar extends OverGrammar {
  /** The nodes that `CASE x WHEN ...` and named windows have repeated in the current statement. */
  repeatedNodes = 0
  readonly #extents = new WeakMap<Expression, { depth: number; size: number }>()

  #node(start: number, unplaced: Unplaced): Expression {
    return this.ACTION(() => {
      const node = { ...unplaced, at: this.since(start) } as Expression
      const extent = { depth: 1, size: 1 }
      for (const operand of node.operands) {
        const { depth = 1 } = this.#extents.get(operand) ?? {}
        extent.depth = Math.max(extent.depth, depth + 1)
        extent.size += this.#sizeOf(operand)
      }
      if (extent.depth > maxDepth || extent.size > maxSize) throw tooLarge(node.at)
      this.#extents.set(node, extent)
      return node
    })
  }

  #sizeOf(node: Expression): number {
    return this.#extents.get(node)?.size ?? weightOf(node)
  }

  protected countRepeated(expressions: readonly Expression[], at: Span): void {
    for (const expression of expressions) this.repeatedNodes += this.#sizeOf(expression)
    if (this.repeatedNodes > maxSize) throw tooLarge(at)
  }

  /** A left-associative chain. */
  #chain(first: Rule<Expression>, suffix: Suffix, gate = () => true): Expression {
    const start = this.position()
    let result = this.SUBRULE(first)
    const extend = () => {
      result = this.#node(start, suffix(result))
    }
    this.many(0, { GATE: gate, DEF: extend })
    return result
  }

  protected inner(): Expression {
    return this.nested(() => this.SUBRULE(this.expression))
  }

  readonly expression: Rule<Expression> = this.RULE('expression', () =>
    this.#chain(this.conjunction, this.#logical('OR', this.conjunction)),
  )

  readonly conjunction: Rule<Expression> = this.RULE('conjunction', () =>
    this.#chain(this.negation, this.#logical('AND', this.negation)),
  )

  #logical(operator: 'AND' | 'OR', operand: Rule<Expression>): Suffix {
    return (left) => {
      this.words(operator)
      return { kind: 'logical', operator, operands: [left, this.SUBRULE(operand)] }
    }
  }

  readonly negation: Rule<Expression> = this.RULE('negation', () => {
    const start = this.position()
    const negated = () => {
      this.words('NOT')
      const operand = this.nested(() => this.SUBRULE(this.negation))
      return this.#node(start, { kind: 'not', operands: [operand] })
    }
    return this.or(0, [{ ALT: negated }, { ALT: () => this.SUBRULE(this.predicate) }])
  })

  readonly predicate: Rule<Expression> = this.RULE('predicate', () => {
    const start = this.position()
    const sum = () => this.SUBRULE(this.concatenation)
    const left = sum()
    const negateIf = (isNegated: boolean, unplaced: Unplaced): Unplaced =>
      isNegated ? { kind: 'not', operands: [this.#node(start, unplaced)] } : unplaced
    const comparison = (): Unplaced => {
      const operator = this.CONSUME(ComparisonSymbol).image.replace('!=', '<>')
      return {
        kind: 'comparison',
        operator: operator as ComparisonOperator,
        operands: [left, sum()],
      }
    }
    const is = () => {
      this.words('IS')
      const isNegated = this.flag(1, 'NOT')
      const test = this.choice<Unplaced>(1, {
        NULL: () => ({ kind: 'isNull', operands: [left] }),
        'DISTINCT FROM': () => ({
          kind: 'comparison',
          operator: 'IS DISTINCT FROM',
          operands: [left, sum()],
        }),
      })
      return negateIf(isNegated, test)
    }
    const like = (index: number, operator: PatternOperator): Unplaced => ({
      kind: 'like',
      operands: [left, sum()],
      escape: this.clause(index, 'ESCAPE', () => this.text()),
      operator,
    })
    const membership = () => {
      const isNegated = this.flag(2, 'NOT')
      const test = this.choice<Unplaced>(2, {
        BETWEEN: () => {
          const low = sum()
          this.words('AND')
          return { kind: 'between', operands: [left, low, sum()] }
        },
        IN: () => {
          const candidates = this.enclosed('(', () => this.list(0, () => this.inner()), ')')
          return { kind: 'in', operands: [left, ...candidates] }
        },
        LIKE: () => like(3, 'LIKE'),
        ILIKE: () => like(4, 'ILIKE'),
        'SIMILAR TO': () => like(5, 'SIMILAR TO'),
      })
      return negateIf(isNegated, test)
    }
    const test = () => this.or(0, [{ ALT: comparison }, { ALT: is }, { ALT: membership }])
    return this.option(0, () => this.#node(start, test())) ?? left
  })

  readonly concatenation: Rule<Expression> = this.RULE('concatenation', () =>
    this.#chain(this.sum, (left) => {
      this.words('||')
      return { kind: 'call', name: '||', operands: [left, this.SUBRULE(this.sum)] }
    }),
  )

  readonly sum: Rule<Expression> = this.RULE('sum', () =>
    this.#chain(this.product, (left) => ({
      kind: 'arithmetic',
      operator: this.CONSUME(SignSymbol).image as ArithmeticOperator,
      operands: [left, this.SUBRULE(this.product)],
    })),
  )

  readonly product: Rule<Expression> = this.RULE('product', () =>
    this.#chain(this.signed, (left) => ({
      kind: 'arithmetic',
      operator: this.CONSUME(ProductSymbol).image as ArithmeticOperator,
      operands: [left, this.SUBRULE(this.signed)],
    })),
  )

  readonly signed: Rule<Expression> = this.RULE('signed', () => {
    const start = this.position()
    const signed = () => {
      const operator = this.CONSUME(SignSymbol).image as '+' | '-'
      const operand = this.nested(() => this.SUBRULE(this.signed))
      return this.#node(start, { kind: 'sign', operator, operands: [operand] })
    }
    // The sign belongs to a number, since 9223372036854775808 alone is out of range.
    const isNumber = () => this.sees('-', 'Integer') || this.sees('-', 'Fraction')
    return this.either(
      0,
      () => !isNumber(),
      signed,
      () => this.SUBRULE(this.access),
    )
  })

  readonly access: Rule<Expression> = this.RULE('access', () => {
    const suffix: Suffix = (base) =>
      this.choice<Unplaced>(0, {
        '->': () => ({ kind: 'field', name: this.name().name, operands: [base] }),
        '::': () => ({ kind: 'cast', type: this.SUBRULE(this.type), operands: [base] }),
        '[': () => {
          const index = this.inner()
          this.words(']')
          return { kind: 'subscript', operands: [base, index] }
        },
        'AT TIME ZONE': () => {
          const zone = this.SUBRULE(this.literal)
          const operands = [base, literal(STRING, 'UTC', zone.at), zone]
          return { kind: 'call', name: 'CONVERT_TZ', operands }
        },
      })
    const isAccess = () => !this.sees('->', '*') && (!this.sees('AT') || this.sees('AT', 'TIME'))
    return this.#chain(this.primary, suffix, isAccess)
  })

  readonly primary: Rule<Expression> = this.RULE('primary', () => {
    const start = this.position()
    const node = (parse: () => Unplaced) => ({ ALT: () => this.#node(start, parse()) })
    return this.firstOf<Expression>(0, [
      { ALT: () => this.SUBRULE(this.literal) },
      { ALT: () => this.enclosed('(', () => this.inner(), ')') },
      node(() => this.#case(start)),
      node(() => {
        this.words('CAST', '(')
        const operand = this.inner()
        const type = this.enclosed('AS', () => this.SUBRULE(this.type), ')')
        return { kind: 'cast', type, operands: [operand] }
      }),
      node(() => {
        this.words('ARRAY')
        return { kind: 'array', operands: this.#items(1, '[', () => this.inner(), ']') }
      }),
      node(() => {
        this.words('MAP')
        const entries = this.#items(2, '(', () => this.#assignment(this.inner()), ')')
        return { kind: 'map', operands: this.ACTION(() => entries.flat()) }
      }),
      node(() => {
        this.words('STRUCT')
        const fields = this.#items(3, '(', () => this.#assignment(this.name().name), ')')
        return this.ACTION(() => ({
          kind: 'struct',
          names: fields.map(([name]) => name),
          operands: fields.map(([, value]) => value),
        }))
      }),
      { ALT: () => this.SUBRULE(this.interval) },
      { GATE: () => this.#seesTimeLiteral(), ...node(() => this.#timeLiteral()) },
      { GATE: () => this.#seesExtract(), ...node(() => this.#extract()) },
      node(() => {
        const name = this.oneOf(1, 'LEFT', 'RIGHT')
        return { kind: 'call', name, operands: this.#items(10, '(', () => this.inner(), ')') }
      }),
      node(() => this.#reference(start)),
    ])
  })

  #seesTimeLiteral(): boolean {
    return /^(DATE|TIME|TIMESTAMP)$/i.test(this.LA(1).image) && this.LA(2).tokenType === Text
  }

  /** `DATE '2024-01-31'` is a cast. */
  #timeLiteral(): Unplaced {
    const { name, at } = this.name()
    const start = this.position()
    // The canonical text has a T, so that both spellings are the same expression.
    const text = literal(STRING, this.text().replace(/^([\d-]+) /, '$1T'), this.since(start))
    return {
      kind: 'cast',
      type: { kind: 'named', name, parameters: [], at },
      operands: [text],
      isLiteral: true,
    }
  }

  #seesExtract(): boolean {
    return (
      /^EXTRACT$/i.test(this.LA(1).image) &&
      this.LA(4).tokenType.name === 'FROM' &&
      this.LA(2).image === '(' &&
      this.seesName(3)
    )
  }

  #extract(): Unplaced {
    this.name()
    const { name, at } = this.enclosed('(', () => this.name(), 'FROM')
    const operands = [literal(STRING, name, at), this.inner()]
    this.words(')')
    return { kind: 'call', name: 'DATE_PART', operands }
  }

  #assignment<T>(target: T): [T, Expression] {
    this.words(':=')
    return [target, this.inner()]
  }

  #items<T>(index: number, open: string, item: () => T, close: string): T[] {
    return this.enclosed(open, () => this.option(index, () => this.list(index, item)) ?? [], close)
  }

  #case(start: number): Unplaced {
    this.words('CASE')
    const subject = this.option(4, () => this.inner())
    const operands: Expression[] = []
    this.atLeastOne(0, () => {
      const test = this.enclosed('WHEN', () => this.inner(), 'THEN')
      this.ACTION(() => {
        if (subject !== undefined && operands.length > 0) this.countRepeated([subject], subject.at)
      })
      const condition =
        subject &&
        this.#node(start, { kind: 'comparison', operator: '=', operands: [subject, test] })
      operands.push(condition ?? test, this.inner())
    })
    this.clause(5, 'ELSE', () => operands.push(this.inner()))
    this.words('END')
    return { kind: 'case', operands }
  }

  #reference(start: number): Unplaced {
    const { name } = this.name()
    const call = this.clause(6, '(', (): Unplaced => {
      const isDistinct = this.flag(11, 'DISTINCT')
      const hasStar = this.option(7, { GATE: () => !isDistinct, DEF: () => this.words('*') })
      const parse = () => this.list(4, () => this.SUBRULE(this.argument))
      const operands = this.option(8, { GATE: () => !hasStar, DEF: parse }) ?? []
      const rounding = this.option(17, {
        GATE: () => timeRoundings.has(name) && operands.length === 1,
        DEF: () => this.#timeRounding(name, operands),
      })
      this.words(')')
      const plain: Unplaced = { kind: 'call', name: name.toUpperCase(), operands, ...rounding }
      const filtered = this.#filtered(start, isDistinct ? { ...plain, isDistinct } : plain)
      const over = () => this.#over(name, this.#node(start, filtered))
      const isOver = () => this.sees('OVER', '(') || (this.sees('OVER') && this.seesName(2))
      return this.option(13, { GATE: isOver, DEF: over }) ?? filtered
    })
    const column = this.option(9, {
      GATE: () => call === undefined,
      DEF: () => this.words('.') && this.name().name,
    })
    const source = column === undefined ? undefined : name
    return call ?? { kind: 'column', source, name: column ?? name, operands: [] }
  }

  /** `FLOOR(time TO HOUR)` is `DATE_TRUNC('HOUR', time)`. */
  #timeRounding(written: string, operands: readonly Expression[]) {
    const { name: unit, at } = this.words('TO') && this.name()
    return this.ACTION(() => {
      const name = timeRoundings.get(written) as string
      if (!/^WEEKS?$/i.test(unit))
        return { name, operands: [literal(STRING, unit, at), ...operands] }
      const hint = `For weeks that start on Monday, write ${name}('week', time).`
      throw new SqlError('SYNTAX', `${written} does not support the unit WEEK`, { at, hint })
    })
  }

  #filtered(start: number, call: Unplaced): Unplaced {
    const filter = (): Unplaced => {
      const placed = this.#node(start, call)
      this.words('FILTER', '(')
      return {
        kind: 'filtered',
        operands: [placed, this.enclosed('WHERE', () => this.inner(), ')')],
      }
    }
    return this.option(12, { GATE: () => this.sees('FILTER', '('), DEF: filter }) ?? call
  }

  #over(name: string, call: Expression): Unplaced {
    const rejection = rejectedOver.get(name)
    if (rejection !== undefined) this.unsupported(['OVER'], ...rejection)
    const window = this.SUBRULE(this.overClause)
    return this.ACTION(() =>
      window.base ? { kind: 'namedOver', operands: [call], window } : overOf(call, window),
    )
  }

  readonly argument: Rule<Expression> = this.RULE('argument', () => {
    const start = this.position()
    const lambda = () => {
      const parameter = () => this.name().name
      const parameters = this.or(0, [
        { ALT: () => this.enclosed('(', () => this.list(0, parameter), ')') },
        { ALT: () => [parameter()] },
      ])
      this.words('=>')
      return this.#node(start, { kind: 'lambda', parameters, operands: [this.inner()] })
    }
    return this.either(
      1,
      () => this.#seesLambda(),
      lambda,
      () => this.inner(),
    )
  })

  #seesLambda(): boolean {
    const is = (distance: number, symbol: string) => this.LA(distance).tokenType.name === symbol
    if (!is(1, '(')) return is(2, '=>')
    let distance = 2
    while (this.seesName(distance) && is(distance + 1, ',')) distance += 2
    return is(distance + 1, ')') && is(distance + 2, '=>')
  }
}

function tooLarge(at: Span): SqlError {
  const message = `An expression must have at most ${maxDepth} levels and ${maxSize} nodes`
  return new SqlError('LIMIT_EXCEEDED', message, { at })
}
