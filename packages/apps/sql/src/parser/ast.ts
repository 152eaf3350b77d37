/** The syntax tree. Unquoted names are in upper case, and durations in milliseconds. */
import type { Span } from '../errors.ts'
import type { SqlType } from '../types/sql-type.ts'
import type { SqlValue } from '../types/value.ts'

export interface Name {
  readonly name: string
  readonly at: Span
}

export type TypeSyntax = { readonly at: Span } & (
  | { readonly kind: 'named'; readonly name: string; readonly parameters: readonly number[] }
  | { readonly kind: 'array'; readonly item: TypeSyntax }
  | { readonly kind: 'map'; readonly key: TypeSyntax; readonly value: TypeSyntax }
  | { readonly kind: 'struct'; readonly fields: readonly (Name & { readonly type: TypeSyntax })[] }
)

export type ArithmeticOperator = '+' | '-' | '*' | '/' | '%'
export type ComparisonOperator = '=' | '<>' | '<' | '<=' | '>' | '>=' | 'IS DISTINCT FROM'

interface Node<Kind, Operands extends readonly Expression[]> {
  readonly kind: Kind
  readonly operands: Readonly<Operands>
  readonly at: Span
}

export interface Literal extends Node<'literal', []> {
  readonly type: SqlType
  readonly value: SqlValue
}

/**
 * A column name. The parser also yields this node for a lambda's parameter or a time unit, which
 * only the analyzer can tell from a column.
 */
export interface ColumnReference extends Node<'column', []> {
  readonly source: string | undefined
  readonly name: string
}

export interface FunctionCall extends Node<'call', Expression[]> {
  readonly name: string
  /** `f(DISTINCT ...)`. */
  readonly isDistinct?: boolean
}

export interface LambdaExpression extends Node<'lambda', [body: Expression]> {
  readonly parameters: readonly string[]
}

/** Months have no fixed length, so they are counted separately. */
export interface Interval extends Node<'interval', []> {
  readonly months: number
  readonly millis: number
}

interface FieldAccess extends Node<'field', [struct: Expression]> {
  readonly name: string
}

interface Arithmetic extends Node<'arithmetic', [Expression, Expression]> {
  readonly operator: ArithmeticOperator
}

export interface Comparison extends Node<'comparison', [Expression, Expression]> {
  readonly operator: ComparisonOperator
}

interface Logical extends Node<'logical', [Expression, Expression]> {
  readonly operator: 'AND' | 'OR'
}

interface Sign extends Node<'sign', [Expression]> {
  readonly operator: '+' | '-'
}

export type PatternOperator = 'LIKE' | 'ILIKE' | 'SIMILAR TO'

interface Like extends Node<'like', [value: Expression, pattern: Expression]> {
  readonly escape: string | undefined
  readonly operator: PatternOperator
}

interface Cast extends Node<'cast', [Expression]> {
  readonly type: TypeSyntax
  /** For a literal such as `DATE '2024-01-31'`, whose text must be valid. */
  readonly isLiteral?: boolean
}

interface StructConstructor extends Node<'struct', Expression[]> {
  readonly names: readonly string[]
}

/** The rows before the current one that an `OVER` aggregate covers. */
export interface Frame {
  readonly unit: 'ROWS' | 'RANGE'
  /** Rows or milliseconds. Infinity for `UNBOUNDED PRECEDING`. */
  readonly preceding: number
}

/** `call OVER (PARTITION BY ... ORDER BY time frame)`. */
export interface Over
  extends Node<'over', [call: Expression, time: Expression, ...partitionBy: Expression[]]>,
    Frame {}

/** What follows `OVER` or `WINDOW name AS`. */
export interface WindowSpecification {
  /** The named window that it extends. */
  readonly base?: Name | undefined
  readonly partitionBy?: readonly Expression[] | undefined
  readonly orderBy?: readonly SortKey[] | undefined
  readonly frame?: Frame | undefined
  readonly at: Span
}

/** A call over a named window. In a SELECT list, the parser replaces it with an `Over`. */
interface NamedOver extends Node<'namedOver', [call: Expression]> {
  readonly window: WindowSpecification
}

/** Negated predicates such as `NOT IN` and `IS NOT NULL` are wrapped in `not`. */
export type Expression =
  | Literal
  | Interval
  | ColumnReference
  | FunctionCall
  | LambdaExpression
  | FieldAccess
  | Arithmetic
  | Comparison
  | Logical
  | Sign
  | Like
  | Cast
  | StructConstructor
  | Over
  | NamedOver
  /** `call FILTER (WHERE condition)`. */
  | Node<'filtered', [call: Expression, condition: Expression]>
  | Node<'not', [Expression]>
  | Node<'isNull', [Expression]>
  | Node<'subscript', [container: Expression, index: Expression]>
  | Node<'between', [value: Expression, low: Expression, high: Expression]>
  | Node<'in', [value: Expression, ...candidates: Expression[]]>
  | Node<'array', Expression[]>
  /** Keys and values alternate. */
  | Node<'map', Expression[]>
  /** Conditions and results alternate. An odd last operand is the `ELSE` result. */
  | Node<'case', Expression[]>

export type SelectItem = { readonly at: Span } & (
  | { readonly kind: 'all'; readonly source: string | undefined }
  | { readonly kind: 'allFields'; readonly struct: Expression }
  | { readonly kind: 'single'; readonly expression: Expression; readonly alias: string | undefined }
  | RowNumber
)

/** `ROW_NUMBER() OVER (...)`. */
export interface RowNumber {
  readonly kind: 'rowNumber'
  readonly partitionBy: readonly Expression[]
  readonly orderBy: readonly SortKey[]
  readonly alias: string | undefined
  readonly at: Span
}

export interface SortKey<T = Expression> {
  readonly expression: T
  readonly isDescending: boolean
  readonly nullsFirst: boolean
}

export interface SourceRelation extends Name {
  readonly kind: 'source'
  /** The name itself if there is no alias. */
  readonly alias: string
}

/** A query in parentheses, or one that a `WITH` clause has named. */
export interface Subquery {
  readonly kind: 'subquery'
  /** Several are joined by `UNION ALL`. */
  readonly branches: readonly Query[]
  readonly alias: string
  readonly at: Span
}

/** `TUMBLE`, `HOP` or `SESSION`, which adds the bounds of its windows to each row. */
export interface WindowFunction extends Pick<WindowClause, 'type' | 'sizeMs' | 'advanceMs' | 'at'> {
  readonly time: Expression
  readonly offsetMs: number
  readonly partitionBy: readonly Expression[]
}

/** `UNNEST(argument) [WITH ORDINALITY] AS alias (columnNames)`, over the relations before it. */
export interface Unnest {
  readonly kind: 'unnest'
  readonly argument: Expression
  readonly hasOrdinality: boolean
  readonly alias: string
  readonly columnNames: readonly Name[]
  readonly at: Span
}

export type Relation = (SourceRelation | Subquery | Unnest) & {
  /** The function that the stream is the argument of. The alias is that of its result. */
  readonly windows?: WindowFunction
}

export interface JoinWindow {
  readonly beforeMs: number
  readonly afterMs: number
  readonly graceMs: number | undefined
}

export interface Join {
  readonly type: 'INNER' | 'LEFT' | 'RIGHT' | 'OUTER'
  readonly relation: Relation
  /** The time of `FOR SYSTEM_TIME AS OF`. */
  readonly asOf?: Expression | undefined
  readonly historyRetentionMs?: number | undefined
  readonly within: JoinWindow | undefined
  readonly on: Expression
  /** For a comma or `CROSS JOIN`, whose `on` is TRUE. Its condition is in WHERE. */
  readonly isComma?: boolean
  readonly at: Span
}

export type WindowType = 'TUMBLING' | 'HOPPING' | 'SESSION'

export interface WindowClause {
  readonly type: WindowType
  /** The window size; for a session, the inactivity gap. */
  readonly sizeMs: number
  readonly advanceMs: number | undefined
  readonly retentionMs: number | undefined
  readonly graceMs: number | undefined
  readonly at: Span
}

/**
 * One `SELECT`. The parser replaces the names of `WITH` queries with subqueries, and reads
 * `a UNION ALL b` as `SELECT * FROM (a UNION ALL b)`.
 */
export interface Query {
  readonly select: readonly SelectItem[]
  /** `SELECT DISTINCT`. */
  readonly isDistinct?: boolean
  readonly from: Exclude<Relation, Unnest>
  readonly joins: readonly Join[]
  readonly window: WindowClause | undefined
  readonly where: Expression | undefined
  readonly groupBy: readonly Expression[]
  readonly partitionBy: readonly Expression[]
  readonly having: Expression | undefined
  /** A `SELECT` statement without it is a pull query. */
  readonly emit: 'CHANGES' | 'FINAL' | undefined
  readonly limit: number | undefined
  readonly at: Span
}

export type SourceKind = 'STREAM' | 'TABLE'

export interface ColumnDefinition extends Name {
  readonly type: TypeSyntax
  readonly constraint: 'KEY' | 'PRIMARY KEY' | 'HEADERS' | { readonly header: string } | undefined
}

/** `name AS expression`. */
export interface ComputedColumnDefinition extends Name {
  readonly expression: Expression
}

/** `WATERMARK FOR name AS name - INTERVAL ...`. */
export interface WatermarkDefinition extends Name {
  readonly lagMs: number
}

/** An entry of a `WITH` clause. A name written as a string keeps its case. */
export interface Property extends Name {
  readonly value: Literal
}

export interface CreateClause {
  readonly sourceKind: SourceKind
  readonly source: Name
  readonly orReplace: boolean
  readonly ifNotExists: boolean
  /** `CREATE SOURCE STREAM` or `CREATE SOURCE TABLE`. */
  readonly isReadOnly: boolean
  /** `CREATE SINK TABLE`. */
  readonly isSink: boolean
  readonly properties: readonly Property[]
}

export type Listing =
  | 'STREAMS'
  | 'TABLES'
  | 'VIEWS'
  | 'TOPICS'
  | 'QUERIES'
  | 'FUNCTIONS'
  | 'PROPERTIES'
  | 'TYPES'
  | 'VARIABLES'
  | 'CONNECTORS'
  | 'CONNECTOR PLUGINS'

interface Assertion {
  readonly exists: boolean
  readonly timeoutMs: number | undefined
}

/** The members of each kind of statement. */
interface Statements {
  select: { query: Query }
  createSource: CreateClause & {
    columns: readonly (ColumnDefinition | ComputedColumnDefinition)[]
    watermark: WatermarkDefinition | undefined
  }
  createAsSelect: CreateClause & { query: Query }
  insertSelect: { target: Name; properties: readonly Property[]; query: Query }
  insertValues: { target: Name; columns: readonly Name[]; rows: readonly (readonly Expression[])[] }
  alterSource: {
    sourceKind: SourceKind
    source: Name
    columns: readonly (ColumnDefinition & { readonly action: 'ADD' | 'ALTER' })[]
  }
  dropSource: { sourceKind: SourceKind; source: Name; ifExists: boolean; deleteTopic: boolean }
  createView: { view: Name; orReplace: boolean; ifNotExists: boolean; query: Query }
  dropView: { view: Name; ifExists: boolean }
  createType: { name: Name; type: TypeSyntax; ifNotExists: boolean }
  dropType: { name: Name; ifExists: boolean }
  /** `query` is undefined for `ALL`. */
  controlQuery: {
    action: 'TERMINATE' | 'PAUSE' | 'RESUME'
    query: Name | undefined
    properties?: readonly Property[]
  }
  show: { listing: Listing; scope: 'ALL' | 'SOURCE' | 'SINK' | undefined; extended: boolean }
  describeSource: { source: Name; extended: boolean }
  describeSources: { sourceKind: SourceKind; extended: boolean }
  describeFunction: { name: Name }
  describeConnector: { name: Name }
  explainQuery: { query: Name }
  print: {
    topic: string
    fromBeginning: boolean
    interval: number | undefined
    limit: number | undefined
  }
  set: { name: string; value: string }
  unset: { name: string }
  alterSystem: { name: string; value: string }
  define: { name: string; value: string }
  undefine: { name: string }
  runScript: { path: string }
  createConnector: {
    connectorKind: 'SOURCE' | 'SINK'
    name: Name
    ifNotExists: boolean
    properties: readonly Property[]
  }
  dropConnector: { name: Name; ifExists: boolean }
  assertTopic: Assertion & { topic: string; properties: readonly Property[] }
  assertSchema: Assertion & { subject: string | undefined; id: number | undefined }
}

type PlainBody = {
  [Kind in keyof Statements]: Readonly<{ kind: Kind } & Statements[Kind]>
}[keyof Statements]

export type StatementBody = PlainBody | { readonly kind: 'explain'; readonly statement: PlainBody }

export type Statement = StatementBody & {
  /** With variables substituted and the final semicolon. Spans refer to the whole script. */
  readonly text: string
  readonly at: Span
}

export type StatementOf<Kind extends Statement['kind']> = Extract<Statement, { kind: Kind }>
