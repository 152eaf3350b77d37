import type { Expression, Frame, SortKey, WindowSpecification } from './ast.ts'
import { Grammar, type Rule } from './grammar.ts'

/** The window of `OVER`, and its parts. */
export abstract class OverGrammar extends Grammar {
  /** Parses a nested expression. */
  protected abstract inner(): Expression

  readonly overClause: Rule<WindowSpecification> = this.RULE('overClause', () => {
    this.words('OVER')
    return this.firstOf<WindowSpecification>(0, [
      { ALT: () => this.SUBRULE(this.windowSpecification) },
      { ALT: () => this.spanned(() => ({ base: this.name() })) },
    ])
  })

  readonly windowSpecification: Rule<WindowSpecification> = this.RULE('windowSpecification', () => {
    const hasBase = () => !['PARTITION', 'ORDER', 'ROWS', 'RANGE'].some((word) => this.sees(word))
    const clauses = () => ({
      base: this.option(0, { GATE: hasBase, DEF: () => this.name() }),
      partitionBy: this.clause(1, 'PARTITION BY', () => this.SUBRULE(this.keys)),
      orderBy: this.clause(2, 'ORDER BY', () => this.list(0, () => this.SUBRULE(this.sortKey))),
      frame: this.option(3, () => this.SUBRULE(this.frame)),
    })
    return this.spanned(() => this.enclosed('(', clauses, ')'))
  })

  readonly sortKey: Rule<SortKey> = this.RULE('sortKey', () => ({
    expression: this.inner(),
    isDescending: this.option(0, () => this.oneOf(0, 'ASC', 'DESC')) === 'DESC',
    nullsFirst: this.clause(1, 'NULLS', () => this.oneOf(1, 'FIRST', 'LAST')) === 'FIRST',
  }))

  readonly frame: Rule<Frame> = this.RULE('frame', () => {
    const unit = this.oneOf(0, 'ROWS', 'RANGE')
    const hasEnd = this.flag(0, 'BETWEEN')
    const preceding = this.firstOf<number>(1, [
      { ALT: () => this.words('UNBOUNDED', 'PRECEDING') && Infinity },
      { ALT: () => this.words('CURRENT', 'ROW') && 0 },
      { GATE: () => unit === 'ROWS', ALT: () => this.#preceding(this.integer()) },
      { GATE: () => unit === 'RANGE', ALT: () => this.#preceding(this.duration()) },
    ])
    if (hasEnd) {
      this.words('AND')
      const hint = 'Write BETWEEN ... PRECEDING AND CURRENT ROW.'
      for (const word of ['UNBOUNDED', 'INTERVAL', 'Integer'])
        this.unsupported([word], 'A frame must end at the current row', hint)
      this.words('CURRENT', 'ROW')
    }
    return { unit, preceding }
  })

  #preceding(distance: number): number {
    this.words('PRECEDING')
    return distance
  }

  /** The expressions of GROUP BY or PARTITION BY, optionally in parentheses. */
  readonly keys: Rule<Expression[]> = this.RULE('keys', () =>
    this.either(
      0,
      () => this.#seesTuple(),
      () => this.enclosed('(', () => this.list(0, () => this.inner()), ')'),
      () => this.list(1, () => this.inner()),
    ),
  )

  #seesTuple(): boolean {
    for (let distance = 1, depth = 0; distance === 1 || depth > 0; distance++) {
      const { name } = this.LA(distance).tokenType
      if (name === 'EOF') break
      if (name === ',' && depth === 1) return true
      if (name === '(' || name === '[') depth++
      if (name === ')' || name === ']') depth--
    }
    return false
  }
}
