import { SqlError } from '../errors.ts'
import type {
  ColumnDefinition,
  ComputedColumnDefinition,
  CreateClause,
  Listing,
  Property,
  StatementBody,
  WatermarkDefinition,
} from './ast.ts'
import type { Rule } from './grammar.ts'
import { QueryGrammar } from './query-grammar.ts'
import { Identifier, Text, unquote } from './tokens.ts'

type Body<Kind extends StatementBody['kind']> = Extract<StatementBody, { kind: Kind }>
type SourceElements = Pick<Body<'createSource'>, 'columns' | 'watermark'>
type PlainBody = Body<'explain'>['statement']

export class StatementGrammar extends QueryGrammar {
  readonly statement: Rule<StatementBody> = this.RULE('statement', () => {
    const explain = () =>
      this.either<StatementBody>(
        1,
        () => this.LA(2).tokenType.name === 'EOF',
        () => ({ kind: 'explainQuery', query: this.name() }),
        () => ({ kind: 'explain', statement: this.SUBRULE(this.plainStatement) }),
      )
    return this.or(0, [
      { ALT: () => this.words('EXPLAIN') && explain() },
      { ALT: () => this.SUBRULE(this.plainStatement) },
    ])
  })

  readonly plainStatement: Rule<PlainBody> = this.RULE('plainStatement', (): PlainBody => {
    const control = (action: Body<'controlQuery'>['action']) => (): PlainBody => ({
      kind: 'controlQuery',
      action,
      query: this.SUBRULE(this.queryOrAll),
      ...(action === 'RESUME' && { properties: this.SUBRULE(this.properties) }),
    })
    const assignment = (name: string) => ({ name, value: this.words('=') && this.text() })
    const command = () =>
      this.choice<PlainBody>(1, {
        CREATE: () => this.SUBRULE(this.create),
        INSERT: () => this.SUBRULE(this.insert),
        DROP: () => this.SUBRULE(this.drop),
        'ALTER SYSTEM': () => ({ kind: 'alterSystem', ...assignment(this.text()) }),
        ALTER: () => this.SUBRULE(this.alter),
        SHOW: () => this.SUBRULE(this.show),
        LIST: () => this.SUBRULE(this.show),
        DESCRIBE: () => this.SUBRULE(this.describe),
        PRINT: () => this.SUBRULE(this.print),
        ASSERT: () => this.SUBRULE(this.assert),
        TERMINATE: control('TERMINATE'),
        PAUSE: control('PAUSE'),
        RESUME: control('RESUME'),
        SET: () => ({ kind: 'set', ...assignment(this.text()) }),
        UNSET: () => ({ kind: 'unset', name: this.text() }),
        DEFINE: () => ({ kind: 'define', ...assignment(this.CONSUME(Identifier).image) }),
        UNDEFINE: () => ({ kind: 'undefine', name: this.CONSUME(Identifier).image }),
        'RUN SCRIPT': () => ({ kind: 'runScript', path: this.text() }),
      })
    return this.firstOf<PlainBody>(0, [
      { ALT: () => ({ kind: 'select', query: this.SUBRULE(this.query) }) },
      { ALT: command },
    ])
  })

  readonly queryOrAll: Rule<Body<'controlQuery'>['query']> = this.RULE('queryOrAll', () =>
    this.or(0, [{ ALT: () => void this.words('ALL') }, { ALT: () => this.name() }]),
  )

  readonly properties: Rule<Property[]> = this.RULE('properties', () => {
    const property = () =>
      this.spanned(() => {
        const name = this.or(0, [{ ALT: () => this.name().name }, { ALT: () => this.text() }])
        this.words('=')
        return { name, value: this.SUBRULE(this.literal) }
      })
    const list = () => this.words('WITH') && this.enclosed('(', () => this.list(0, property), ')')
    // In `INSERT INTO s WITH name AS ...`, the clause belongs to the query.
    const isOfQuery = () => this.seesName(2) && this.LA(3).tokenType.name === 'AS'
    return this.option(0, { GATE: () => !isOfQuery(), DEF: list }) ?? []
  })

  readonly create: Rule<PlainBody> = this.RULE('create', (): PlainBody => {
    const connector = (index: number, connectorKind: 'SOURCE' | 'SINK') => (): PlainBody => ({
      kind: 'createConnector',
      connectorKind,
      ifNotExists: this.flag(index, 'IF NOT EXISTS'),
      name: this.name(),
      properties: this.SUBRULE(this.properties),
    })
    const other = () =>
      this.choice<PlainBody>(1, {
        'SOURCE CONNECTOR': connector(0, 'SOURCE'),
        'SINK CONNECTOR': connector(1, 'SINK'),
        TYPE: () => ({
          kind: 'createType',
          ifNotExists: this.flag(2, 'IF NOT EXISTS'),
          name: this.name(),
          type: this.words('AS') && this.SUBRULE(this.type),
        }),
      })
    const isView = () => this.sees('VIEW') || this.sees('OR', 'REPLACE', 'VIEW')
    return this.or(0, [
      { ALT: other },
      { GATE: isView, ALT: () => this.SUBRULE(this.createView) },
      { ALT: () => this.SUBRULE(this.createSource) },
    ])
  })

  readonly createView: Rule<PlainBody> = this.RULE('createView', (): PlainBody => {
    const orReplace = this.flag(0, 'OR REPLACE')
    const ifNotExists = this.words('VIEW') && this.flag(1, 'IF NOT EXISTS')
    const view = this.name()
    this.unsupported(['('], 'A view cannot have a column list', 'Name the columns with AS.')
    const query = this.words('AS') && this.SUBRULE(this.query)
    return { kind: 'createView', view, orReplace, ifNotExists, query }
  })

  readonly createSource: Rule<PlainBody> = this.RULE('createSource', (): PlainBody => {
    const isSinkTable = () => this.sees('SINK', 'TABLE') && this.LA(0).tokenType.name !== 'SOURCE'
    const head = {
      orReplace: this.flag(0, 'OR REPLACE'),
      isReadOnly: this.flag(1, 'SOURCE'),
      isSink: this.option(9, { GATE: isSinkTable, DEF: () => this.words('SINK') }) !== undefined,
      sourceKind: this.oneOf(0, 'STREAM', 'TABLE'),
      ifNotExists: this.flag(2, 'IF NOT EXISTS'),
      source: this.name(),
    }
    const elements = this.option(3, () => this.SUBRULE(this.sourceElements))
    const clause: CreateClause = { ...head, properties: this.SUBRULE(this.properties) }
    const query = this.option(4, {
      GATE: () => elements === undefined && !head.isReadOnly && !head.isSink,
      DEF: () => this.words('AS') && this.SUBRULE(this.query),
    })
    if (query !== undefined) return { kind: 'createAsSelect', ...clause, query }
    return { kind: 'createSource', ...clause, columns: [], watermark: undefined, ...elements }
  })

  readonly sourceElements: Rule<SourceElements> = this.RULE('sourceElements', () => {
    const element = () =>
      this.firstOf<WatermarkDefinition | ColumnDefinition | ComputedColumnDefinition>(0, [
        { ALT: () => this.SUBRULE(this.watermark) },
        { ALT: () => this.SUBRULE(this.computedColumn) },
        { ALT: () => this.SUBRULE(this.column) },
      ])
    const elements = this.enclosed('(', () => this.list(0, element), ')')
    return this.ACTION(() => {
      const [watermark, second] = elements.filter((it) => 'lagMs' in it)
      const columns = elements.filter((it) => 'type' in it || 'expression' in it)
      if (second === undefined) return { columns, watermark }
      throw new SqlError('SYNTAX', 'A source can have only one WATERMARK', { at: second.at })
    })
  })

  readonly watermark: Rule<WatermarkDefinition> = this.RULE('watermark', () => {
    const column = this.words('WATERMARK', 'FOR') && this.name()
    const { name, at } = this.words('AS') && this.name()
    this.ACTION(() => {
      if (name === column.name) return
      const message = `The watermark for ${column.name} must be computed from it, got ${name}`
      const hint = "Write WATERMARK FOR ts AS ts - INTERVAL '5' SECOND."
      throw new SqlError('SYNTAX', message, { at, hint })
    })
    return { ...column, lagMs: this.clause(0, '-', () => this.duration()) ?? 0 }
  })

  readonly computedColumn: Rule<ComputedColumnDefinition> = this.RULE('computedColumn', () => {
    const column = this.name()
    const expression = this.words('AS') && this.inner()
    return { ...column, expression }
  })

  readonly column: Rule<ColumnDefinition> = this.RULE('column', () => ({
    ...this.name(),
    type: this.SUBRULE(this.type),
    constraint: this.option(0, () =>
      this.choice<ColumnDefinition['constraint']>(0, {
        KEY: () => 'KEY',
        'PRIMARY KEY': () => 'PRIMARY KEY',
        HEADERS: () => 'HEADERS',
        HEADER: () => ({ header: this.enclosed('(', () => this.text(), ')') }),
      }),
    ),
  }))

  readonly insert: Rule<PlainBody> = this.RULE('insert', (): PlainBody => {
    const target = this.words('INTO') && this.name()
    const tuple = <T>(index: number, item: () => T) =>
      this.enclosed('(', () => this.list(index, item), ')')
    const values = (): PlainBody => ({
      kind: 'insertValues',
      target,
      columns: this.option(0, () => tuple(0, () => this.name())) ?? [],
      rows: this.words('VALUES') && this.list(2, () => tuple(1, () => this.inner())),
    })
    const select = (): PlainBody => ({
      kind: 'insertSelect',
      target,
      properties: this.SUBRULE(this.properties),
      query: this.SUBRULE(this.query),
    })
    return this.or(0, [{ ALT: values }, { ALT: select }])
  })

  readonly alter: Rule<PlainBody> = this.RULE(
    'alter',
    (): PlainBody => ({
      kind: 'alterSource',
      sourceKind: this.oneOf(0, 'STREAM', 'TABLE'),
      source: this.name(),
      columns: this.list(0, () => {
        const action = this.oneOf(1, 'ADD', 'ALTER')
        this.option(0, { GATE: () => this.seesName(3), DEF: () => this.words('COLUMN') })
        const name = this.name()
        this.option(1, { GATE: () => action === 'ALTER', DEF: () => this.words('TYPE') })
        return { ...name, action, type: this.SUBRULE(this.type), constraint: undefined }
      }),
    }),
  )

  readonly drop: Rule<PlainBody> = this.RULE('drop', (): PlainBody => {
    const kind = this.oneOf(0, 'STREAM', 'TABLE', 'VIEW', 'TYPE', 'CONNECTOR')
    const ifExists = this.flag(0, 'IF EXISTS')
    const name = this.name()
    if (kind === 'VIEW') return { kind: 'dropView', view: name, ifExists }
    if (kind === 'TYPE') return { kind: 'dropType', name, ifExists }
    if (kind === 'CONNECTOR') return { kind: 'dropConnector', name, ifExists }
    const deleteTopic = this.flag(1, 'DELETE TOPIC')
    return { kind: 'dropSource', sourceKind: kind, source: name, ifExists, deleteTopic }
  })

  readonly show: Rule<PlainBody> = this.RULE('show', (): PlainBody => {
    const scope = this.option(0, () => this.oneOf(0, 'ALL', 'SOURCE', 'SINK'))
    const listings: Listing[] = ['STREAMS', 'TABLES', 'TOPICS', 'QUERIES', 'FUNCTIONS', 'TYPES']
    listings.push('VIEWS', 'PROPERTIES', 'VARIABLES', 'CONNECTORS', 'CONNECTOR PLUGINS')
    const listing = this.oneOf(1, ...listings)
    return { kind: 'show', listing, scope, extended: this.flag(1, 'EXTENDED') }
  })

  readonly describe: Rule<PlainBody> = this.RULE('describe', (): PlainBody => {
    const extended = (index: number) => this.flag(index, 'EXTENDED')
    const special = () =>
      this.choice<PlainBody>(1, {
        FUNCTION: () => ({ kind: 'describeFunction', name: this.name() }),
        CONNECTOR: () => ({ kind: 'describeConnector', name: this.name() }),
        STREAMS: () => ({ kind: 'describeSources', sourceKind: 'STREAM', extended: extended(0) }),
        TABLES: () => ({ kind: 'describeSources', sourceKind: 'TABLE', extended: extended(1) }),
      })
    return this.either<PlainBody>(
      0,
      () => ['FUNCTION', 'CONNECTOR', 'STREAMS', 'TABLES'].some((word) => this.sees(word)),
      special,
      () => ({ kind: 'describeSource', source: this.name(), extended: extended(2) }),
    )
  })

  /** Topics and subjects keep their case, even without quotes. */
  readonly resourceName: Rule<string> = this.RULE('resourceName', () =>
    this.or(0, [
      { ALT: () => unquote(this.CONSUME(Identifier)) },
      { ALT: () => unquote(this.CONSUME(Text)) },
    ]),
  )

  readonly print: Rule<PlainBody> = this.RULE(
    'print',
    (): PlainBody => ({
      kind: 'print',
      topic: this.SUBRULE(this.resourceName),
      fromBeginning: this.flag(0, 'FROM BEGINNING'),
      interval: this.option(1, () => this.oneOf(0, 'INTERVAL', 'SAMPLE') && this.integer()),
      limit: this.clause(2, 'LIMIT', () => this.integer()),
    }),
  )

  readonly assert: Rule<PlainBody> = this.RULE('assert', (): PlainBody => {
    const exists = !this.flag(0, 'NOT EXISTS')
    const timeout = (index: number) => this.clause(index, 'TIMEOUT', () => this.duration())
    return this.choice<PlainBody>(0, {
      TOPIC: () => ({
        kind: 'assertTopic',
        exists,
        topic: this.SUBRULE(this.resourceName),
        properties: this.SUBRULE(this.properties),
        timeoutMs: timeout(1),
      }),
      SCHEMA: () => ({
        kind: 'assertSchema',
        exists,
        subject: this.clause(2, 'SUBJECT', () => this.SUBRULE(this.resourceName)),
        id: this.clause(3, 'ID', () => this.integer()),
        timeoutMs: timeout(4),
      }),
    })
  })

  constructor() {
    super()
    this.performSelfAnalysis()
  }
}
