import { type Span, SqlError } from '../errors.ts'
import { BOOLEAN } from '../types/sql-type.ts'
import type { Expression, Join, JoinWindow, Query, Relation, WindowClause } from './ast.ts'
import { ExpressionGrammar } from './expression-grammar.ts'
import type { Rule } from './grammar.ts'
import { literal } from './literals.ts'
import { resolveWindows, type WindowDefinition, type WrittenItem } from './named-windows.ts'
import { checkExpansion, defaultAlias, selectAllFrom } from './queries.ts'
import { isWindowFunction, windowFunctionOf } from './window-functions.ts'

/** The operands of `UNION ALL`, or a single query. */
type Branches = readonly Query[]

type Tail = Pick<Query, 'emit' | 'limit'>

/** Keywords that can be names, with what follows when they are not. */
const clauseStarts = [
  ['EMIT'],
  ['CROSS', 'JOIN'],
  ['MATCH_RECOGNIZE', '('],
  ['FOR', 'SYSTEM_TIME'],
  ['HISTORY', 'RETENTION'],
  ['PARTITION', 'BY'],
  ['ORDER', 'BY'],
  ['UNION', 'ALL'],
  ['UNION', 'SELECT'],
  ['UNION', 'DISTINCT'],
  ['UNION', '('],
]

export class QueryGrammar extends ExpressionGrammar {
  /** The queries of the enclosing `WITH` clauses, from the outermost. */
  namedQueries: Map<string, Branches>[] = []

  readonly query: Rule<Query> = this.RULE('query', () => {
    const start = this.position()
    const branches = this.SUBRULE(this.branches)
    const tail = this.SUBRULE(this.tail)
    return this.ACTION(() => checkExpansion(queryOf(branches, tail, this.since(start))))
  })

  readonly branches: Rule<Branches> = this.RULE('branches', () => {
    const named = new Map<string, Branches>()
    this.ACTION(() => this.namedQueries.push(named))
    const define = () => {
      const { name, at } = this.name()
      this.words('AS')
      const branches = this.SUBRULE(this.subquery)
      this.ACTION(() => {
        if (named.has(name))
          throw new SqlError('DUPLICATE_NAME', `Duplicate WITH query ${name}`, { at })
        named.set(name, branches)
      })
    }
    this.clause(0, 'WITH', () => this.list(0, define))
    const operand = (index: number) =>
      this.firstOf<Branches>(index, [
        { ALT: () => [this.SUBRULE(this.select)] },
        { ALT: () => this.SUBRULE(this.subquery) },
      ])
    const operands = [operand(0)]
    this.many(1, () => {
      this.words('UNION')
      const hint = 'Use UNION ALL. To remove duplicates, put SELECT DISTINCT around it.'
      for (const word of ['SELECT', 'DISTINCT', '('])
        this.unsupported([word], 'UNION requires ALL', hint)
      this.words('ALL')
      operands.push(operand(1))
    })
    this.ACTION(() => this.namedQueries.pop())
    return this.ACTION(() => operands.flat())
  })

  readonly subquery: Rule<Branches> = this.RULE('subquery', () => {
    const start = this.position()
    this.words('(')
    const branches = this.nested(() => this.SUBRULE(this.branches))
    const tail = this.SUBRULE(this.tail)
    this.words(')')
    const isPlain = tail.emit === undefined && tail.limit === undefined
    return this.ACTION(() => (isPlain ? branches : [queryOf(branches, tail, this.since(start))]))
  })

  /** The clauses that apply to all operands of `UNION ALL`. */
  readonly tail: Rule<Tail> = this.RULE('tail', () => {
    this.unsupported(
      ['ORDER', 'BY'],
      'The rows of a query have no order',
      'For the first n rows, filter on ROW_NUMBER() OVER (ORDER BY ...). Batch queries can sort.',
    )
    return {
      emit: this.clause(0, 'EMIT', () => this.oneOf(0, 'CHANGES', 'FINAL')),
      limit: this.clause(1, 'LIMIT', () => this.integer()),
    }
  })

  readonly select: Rule<Query> = this.RULE('select', () =>
    this.spanned(() => {
      this.words('SELECT')
      const isDistinct = this.flag(19, 'DISTINCT')
      const items = this.list(0, () => this.SUBRULE(this.selectItem))
      this.words('FROM')
      const from = firstRelationOf(this.SUBRULE(this.relation))
      this.unsupported(
        ['MATCH_RECOGNIZE', '('],
        'MATCH_RECOGNIZE is not supported',
        'Compare a row with earlier ones by LAG or an interval join, or use a Streams processor.',
      )
      this.unsupported(
        ['FOR', 'SYSTEM_TIME'],
        'FOR SYSTEM_TIME applies only to a table after JOIN',
        'Write FROM stream s JOIN table FOR SYSTEM_TIME AS OF s.ROWTIME AS t ON ...',
      )
      const joins: Join[] = []
      const join = [this.join, this.commaJoin].map((rule) => ({ ALT: () => this.SUBRULE(rule) }))
      this.many(1, () => joins.push(this.firstOf(0, join)))
      const isNamedWindow = () => this.LA(3).tokenType.name === 'AS'
      const clauses = {
        isDistinct,
        from,
        joins,
        window: this.option(0, {
          GATE: () => !isNamedWindow(),
          DEF: () => this.SUBRULE(this.window),
        }),
        where: this.clause(1, 'WHERE', () => this.inner()),
        groupBy: this.clause(2, 'GROUP BY', () => this.SUBRULE(this.keys)) ?? [],
        partitionBy: this.clause(3, 'PARTITION BY', () => this.SUBRULE(this.keys)) ?? [],
        having: this.clause(4, 'HAVING', () => this.inner()),
        emit: undefined,
        limit: undefined,
      }
      const windows = this.option(5, {
        GATE: isNamedWindow,
        DEF: () => this.SUBRULE(this.namedWindows),
      })
      const select = this.ACTION(() =>
        resolveWindows(items, windows ?? [], this.countRepeated.bind(this)),
      )
      return { select, ...clauses }
    }),
  )

  readonly namedWindows: Rule<WindowDefinition[]> = this.RULE('namedWindows', () => {
    this.words('WINDOW')
    return this.list(0, () => ({
      ...this.name(),
      window: this.words('AS') && this.SUBRULE(this.windowSpecification),
    }))
  })

  readonly selectItem: Rule<WrittenItem> = this.RULE('selectItem', () => {
    const start = this.position()
    const all = (): WrittenItem => {
      const source = this.option(0, () => {
        const { name } = this.name()
        this.words('.')
        return name
      })
      this.words('*')
      return { kind: 'all', source, at: this.since(start) }
    }
    const single = (): WrittenItem => {
      const expression = this.inner()
      if (this.flag(1, '-> *') && !this.RECORDING_PHASE) {
        return { kind: 'allFields', struct: expression, at: this.since(start) }
      }
      return { kind: 'single', expression, alias: this.SUBRULE(this.alias), at: this.since(start) }
    }
    const isAll = () => this.sees('*') || (this.LA(2).image === '.' && this.LA(3).image === '*')
    const rowNumber = (): WrittenItem => {
      this.words('ROW_NUMBER', '(', ')')
      const window = this.SUBRULE(this.overClause)
      const alias = this.SUBRULE(this.alias)
      return { kind: 'rowNumber', window, alias, at: this.since(start) }
    }
    return this.firstOf(0, [
      { GATE: isAll, ALT: all },
      { GATE: () => this.sees('ROW_NUMBER', '(', ')', 'OVER'), ALT: rowNumber },
      { ALT: single },
    ])
  })

  readonly alias: Rule<string | undefined> = this.RULE('alias', () =>
    this.option(0, {
      GATE: () => !clauseStarts.some((words) => this.sees(...words)),
      DEF: () => {
        this.flag(1, 'AS')
        return this.name().name
      },
    }),
  )

  readonly relation: Rule<Relation> = this.RULE('relation', () => {
    const named = (): Relation => {
      const { name, at } = this.name()
      const alias = this.SUBRULE(this.alias) ?? name
      const branches = this.ACTION(() =>
        this.namedQueries.findLast((named) => named.has(name))?.get(name),
      )
      return branches
        ? { kind: 'subquery', branches, alias, at }
        : { kind: 'source', name, alias, at }
    }
    const inline = (): Relation => ({
      ...this.spanned(() => ({ kind: 'subquery', branches: this.SUBRULE(this.subquery) })),
      alias: this.SUBRULE(this.alias) ?? defaultAlias,
    })
    const windowed = (): Relation => {
      const call = () => this.SUBRULE(this.windowFunction)
      const wrapped = () => this.words('TABLE') && this.enclosed('(', call, ')')
      const relation = this.firstOf(1, [{ ALT: wrapped }, { ALT: call }])
      const alias = this.SUBRULE(this.alias)
      return this.ACTION(() => ({ ...relation, alias: alias ?? relation.alias }))
    }
    const isCall = () =>
      this.sees('TABLE', '(') ||
      (isWindowFunction(this.LA(1).image.toUpperCase()) && this.LA(2).image === '(')
    const hint = 'Write CROSS JOIN UNNEST(array), or call a table function in SELECT.'
    for (const next of ['(', 'TABLE'])
      this.unsupported(['LATERAL', next], 'LATERAL is supported only before UNNEST', hint)
    return this.firstOf(0, [
      { GATE: isCall, ALT: windowed },
      { ALT: () => this.SUBRULE(this.unnest) },
      { ALT: named },
      { ALT: inline },
    ])
  })

  readonly unnest: Rule<Relation> = this.RULE('unnest', () =>
    this.spanned(() => {
      this.flag(0, 'LATERAL')
      this.words('UNNEST')
      const names = () => this.list(0, () => this.name())
      return {
        kind: 'unnest',
        argument: this.enclosed('(', () => this.inner(), ')'),
        hasOrdinality: this.flag(1, 'WITH ORDINALITY'),
        alias: this.SUBRULE(this.alias) ?? 'UNNEST',
        columnNames: this.option(2, () => this.enclosed('(', names, ')')) ?? [],
      }
    }),
  )

  /** `HOP(TABLE t, DESCRIPTOR(time), slide, size)` and the like. */
  readonly windowFunction: Rule<Relation> = this.RULE('windowFunction', () => {
    const start = this.position()
    const { name } = this.name()
    this.words('(')
    this.flag(0, 'TABLE')
    const input = this.nested(() => this.SUBRULE(this.relation))
    const key = (): Expression => ({
      kind: 'column',
      source: undefined,
      operands: [],
      ...this.name(),
    })
    const enclosed = () => this.enclosed('(', () => this.list(0, key), ')')
    const bare = () => {
      const keys = [key()]
      const next = () => keys.push(this.words(',') && key())
      this.many(1, { GATE: () => !this.sees(',', 'DESCRIPTOR'), DEF: next })
      return keys
    }
    const keys = () => this.or(0, [{ ALT: enclosed }, { ALT: bare }])
    const partitionBy = this.clause(1, 'PARTITION BY', keys) ?? []
    this.words(',', 'DESCRIPTOR')
    const time = this.enclosed('(', key, ')')
    this.words(',')
    const durations = this.list(2, () => this.inner())
    this.words(')')
    return this.ACTION(() => {
      const at = this.since(start)
      if (input.windows === undefined && input.kind !== 'unnest')
        return { ...input, windows: windowFunctionOf(name, time, durations, partitionBy, at) }
      throw new SqlError('SYNTAX', `The argument of ${name} must be a name or a subquery`, { at })
    })
  })

  readonly commaJoin: Rule<Join> = this.RULE('commaJoin', () => {
    const start = this.position()
    this.oneOf(0, ',', 'CROSS JOIN')
    const relation = this.SUBRULE(this.relation)
    const at = this.since(start)
    const on = literal(BOOLEAN, true, at)
    return { type: 'INNER', relation, within: undefined, on, isComma: true, at } as const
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
      const named = this.SUBRULE(this.relation)
      const version = this.clause(6, 'FOR SYSTEM_TIME AS OF', () => ({
        asOf: this.inner(),
        alias: this.SUBRULE(this.alias),
      }))
      const relation = this.ACTION(() => ({ ...named, alias: version?.alias ?? named.alias }))
      const historyRetentionMs = this.clause(7, 'HISTORY RETENTION', () => this.duration())
      const lookup = { asOf: version?.asOf, historyRetentionMs }
      const within = this.clause(4, 'WITHIN', () => this.#joinWindow())
      this.words('ON')
      return { type: type ?? 'INNER', relation, ...lookup, within, on: this.inner() }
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
}

function firstRelationOf(relation: Relation): Query['from'] {
  if (relation.kind !== 'unnest') return relation
  const hint = 'Write FROM stream CROSS JOIN UNNEST(array).'
  throw new SqlError('SYNTAX', 'UNNEST must follow a stream', { at: relation.at, hint })
}

function queryOf(branches: Branches, tail: Tail, at: Span): Query {
  const [first, second] = branches as [Query, ...Query[]]
  const isPlain = first.emit === undefined && first.limit === undefined
  if (second === undefined && isPlain) return { ...first, ...tail, at }
  return { ...selectAllFrom(branches, at), ...tail }
}
