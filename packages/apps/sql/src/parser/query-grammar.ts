import type {
  Expression,
  Join,
  JoinWindow,
  Query,
  Relation,
  SelectItem,
  WindowClause,
} from './ast.ts'
import { ExpressionGrammar } from './expression-grammar.ts'
import type { Rule } from './grammar.ts'

export class QueryGrammar extends ExpressionGrammar {
  readonly query: Rule<Query> = this.RULE('query', () =>
    this.spanned(() => {
      this.words('SELECT')
      const select = this.list(0, () => this.SUBRULE(this.selectItem))
      this.words('FROM')
      const from = this.SUBRULE(this.relation)
      const joins: Join[] = []
      this.many(1, () => joins.push(this.SUBRULE(this.join)))
      return {
        select,
        from,
        joins,
        window: this.option(0, () => this.SUBRULE(this.window)),
        where: this.clause(1, 'WHERE', () => this.inner()),
        groupBy: this.clause(2, 'GROUP BY', () => this.SUBRULE(this.keys)) ?? [],
        partitionBy: this.clause(3, 'PARTITION BY', () => this.SUBRULE(this.keys)) ?? [],
        having: this.clause(4, 'HAVING', () => this.inner()),
        emit: this.clause(5, 'EMIT', () => this.oneOf(0, 'CHANGES', 'FINAL')),
        limit: this.clause(6, 'LIMIT', () => this.integer()),
      }
    }),
  )

  readonly selectItem: Rule<SelectItem> = this.RULE('selectItem', () => {
    const start = this.position()
    const all = (): SelectItem => {
      const source = this.option(0, () => {
        const { name } = this.name()
        this.words('.')
        return name
      })
      this.words('*')
      return { kind: 'all', source, at: this.since(start) }
    }
    const single = (): SelectItem => {
      const expression = this.inner()
      if (this.flag(1, '-> *') && !this.RECORDING_PHASE) {
        return { kind: 'allFields', struct: expression, at: this.since(start) }
      }
      return { kind: 'single', expression, alias: this.SUBRULE(this.alias), at: this.since(start) }
    }
    const isAll = () => this.sees('*') || (this.LA(2).image === '.' && this.LA(3).image === '*')
    return this.either(0, isAll, all, single)
  })

  readonly alias: Rule<string | undefined> = this.RULE('alias', () =>
    this.option(0, {
      GATE: () => !this.sees('EMIT') && !this.sees('PARTITION', 'BY'),
      DEF: () => {
        this.flag(1, 'AS')
        return this.name().name
      },
    }),
  )

  readonly relation: Rule<Relation> = this.RULE('relation', () => {
    const source = this.name()
    return { ...source, alias: this.SUBRULE(this.alias) ?? source.name }
  })

  readonly join: Rule<Join> = this.RULE('join', () =>
    this.spanned(() => {
      const outer = (index: number, type: Join['type']) => () => {
        this.flag(index, 'OUTER')
        return type
      }
      const type = this.option(0, () =>
        this.choice(0, {
          INNER: () => 'INNER' as const,
          LEFT: outer(1, 'LEFT'),
          RIGHT: outer(2, 'RIGHT'),
          FULL: outer(3, 'OUTER'),
        }),
      )
      this.words('JOIN')
      const relation = this.SUBRULE(this.relation)
      const within = this.clause(4, 'WITHIN', () => this.#joinWindow())
      this.words('ON')
      return { type: type ?? 'INNER', relation, within, on: this.inner() }
    }),
  )

  #joinWindow(): JoinWindow {
    const symmetric = () => {
      const beforeMs = this.duration()
      return { beforeMs, afterMs: beforeMs }
    }
    const asymmetric = () => {
      const beforeMs = this.enclosed('(', () => this.duration(), ',')
      const afterMs = this.duration()
      this.words(')')
      return { beforeMs, afterMs }
    }
    const bounds = this.or(1, [{ ALT: symmetric }, { ALT: asymmetric }])
    return { ...bounds, graceMs: this.clause(5, 'GRACE PERIOD', () => this.duration()) }
  }

  readonly window: Rule<WindowClause> = this.RULE('window', () =>
    this.spanned(() => {
      this.words('WINDOW')
      // A window may have a name, which nothing can refer to.
      this.option(0, { GATE: () => this.seesName(2), DEF: () => this.name() })
      const size = () => this.words('SIZE') && this.duration()
      const shape = this.choice<Pick<WindowClause, 'type' | 'sizeMs' | 'advanceMs'>>(0, {
        'TUMBLING (': () => ({ type: 'TUMBLING', sizeMs: size(), advanceMs: undefined }),
        'SESSION (': () => ({ type: 'SESSION', sizeMs: this.duration(), advanceMs: undefined }),
        'HOPPING (': () => ({
          type: 'HOPPING',
          sizeMs: size(),
          advanceMs: this.words(',', 'ADVANCE', 'BY') && this.duration(),
        }),
      })
      const retentionMs = this.clause(1, ', RETENTION', () => this.duration())
      const graceMs = this.clause(2, ', GRACE PERIOD', () => this.duration())
      this.words(')')
      return { ...shape, retentionMs, graceMs }
    }),
  )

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
