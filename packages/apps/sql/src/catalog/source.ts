/** The catalog's definition of a source: its topic, columns and formats. */
import { type Span, SqlError } from '../errors.ts'
import type { SourceKind, WindowType } from '../parser/ast.ts'
import type { Semantics } from '../semantics.ts'
import {
  BIGINT,
  checkTypeSize,
  type Field,
  formatType,
  INTEGER,
  type SqlType,
  sqlNotation,
} from '../types/sql-type.ts'

export interface Column extends Field {
  /**
   * Two roles are not in the record. A `proctime` column has the time at which the record is read,
   * and a `computed` column has the event time, which an expression derives from other columns.
   */
  readonly role: 'key' | 'value' | 'header' | 'proctime' | 'computed'
  readonly computation?: Computation | undefined
  /** For a header column, the header that it holds. Without one, it holds all headers. */
  readonly header?: string | undefined
  /** The registered schema that it was declared from, which has its aliases, default and unit. */
  readonly schemaId?: number | undefined
  /** Whether that schema gives it a value in the records that lack it. */
  readonly hasDefault?: boolean | undefined
}

/** Describes the expression of a computed column, which is compiled from `Source.statement`. */
export interface Computation {
  /** The expression, for display and comparison. */
  readonly text: string
  /** The names of the columns that the expression reads. */
  readonly inputs: readonly string[]
  readonly semantics: Semantics
}

export type FormatName =
  'JSON' | 'JSON_SR' | 'AVRO' | 'PROTOBUF' | 'PROTOBUF_NOSR' | 'DELIMITED' | 'KAFKA' | 'NONE'

/** How the key columns or the value columns are serialized. */
export interface Format {
  readonly name: FormatName
  /** Whether a single column is a record with one field. Undefined leaves it to the format. */
  readonly wrapsSingles?: boolean | undefined
  readonly delimiter?: string | undefined
  /** The registered schema to write with, instead of one derived from the columns. */
  readonly schemaId?: number | undefined
  readonly schemaName?: string | undefined
  /** How Protobuf tells NULL from a default value. If set, a bare Avro key can be null. */
  readonly nullable?: 'OPTIONAL' | 'WRAPPER' | undefined
  /**
   * Whether NULL differs from an empty value, a default and a tombstone, and fails a record where
   * the format cannot tell them apart. Not set with ksqlDB's semantics, nor before state version 6.
   */
  readonly keepsNulls?: true | undefined
}

/** The window that is part of each key. Sessions have no size. */
export interface KeyWindow {
  readonly type: WindowType
  readonly sizeMs?: number | undefined
}

export interface TimestampColumn {
  readonly column: string
  /** The pattern for a STRING column. */
  readonly format?: string | undefined
}

/** A stream or a table. It is plain JSON, and stored in commands. */
export interface Source {
  readonly name: string
  readonly kind: SourceKind
  readonly columns: readonly Column[]
  readonly topic: string
  readonly keyFormat: Format
  readonly valueFormat: Format
  readonly window?: KeyWindow | undefined
  readonly timestamp?: TimestampColumn | undefined
  /** How far rows may be out of order: the lag of `WATERMARK FOR`, here or in a query's input. */
  readonly watermarkLagMs?: number | undefined
  /** Only in a source of state version 4, whose queries repartitioned it if it was `MIXED`. */
  readonly partitioner?: 'CUSTOM' | 'MIXED' | undefined
  /** How much event time the queries that write it can hold a row back, as an outer join does. */
  readonly delayMs?: number | undefined
  /** Whether a query has ever written this stream's topic out of order. Set by lineage.ts. */
  readonly isUnordered?: boolean | undefined
  /** The topics from which terminated queries have written this stream. Set by lineage.ts. */
  readonly formerInputs?: readonly string[] | undefined
  /** Created with `CREATE SOURCE`. */
  readonly isReadOnly: boolean
  /** Created with `CREATE SINK TABLE`, so that one query can insert into it. */
  readonly isSink?: boolean | undefined
  /** The sources of the `SELECT` that defines it, if any. */
  readonly derivedFrom: readonly string[]
  /** Whether that `SELECT` only filters and projects a table that is not computed. */
  readonly isCopy?: boolean | undefined
  /**
   * Whether a query computes the topic, possibly as another table. Set by `withWriters`, only in
   * the definitions that a query is planned with.
   */
  readonly hasComputedTopic?: boolean | undefined
  /** Whether it reads a table with a `TIMESTAMP` column, whose tombstones have no event time. */
  readonly estimatesDeletions?: boolean | undefined
  readonly statement: string
}

type Columns = Pick<Source, 'columns'>

export const keyColumns = ({ columns }: Columns) => columns.filter(({ role }) => role === 'key')
export const valueColumns = ({ columns }: Columns) => columns.filter(({ role }) => role === 'value')
export const recordColumns = ({ columns }: Columns) =>
  columns.filter(({ role }) => role !== 'proctime' && role !== 'computed')

/** Whether the event time of a source is in the column `name`, or is computed from it. */
export const determinesTime = ({ columns, timestamp }: Source, name: string) =>
  name === timestamp?.column || columns.some((it) => it.computation?.inputs.includes(name))

/**
 * Whether a table is the result of a computation, such as a running total. Each update then
 * includes all that were written before it, so the last one is current even if its timestamp is
 * lower.
 */
export const isComputed = ({ derivedFrom, isCopy, hasComputedTopic }: Source) =>
  hasComputedTopic === true || (derivedFrom.length > 0 && !isCopy)

/** A row of a source has these columns, then `Source.columns`. */
export const systemColumns: readonly Field[] = [
  { name: 'ROWTIME', type: BIGINT },
  { name: 'ROWPARTITION', type: INTEGER },
  { name: 'ROWOFFSET', type: BIGINT },
  { name: 'WINDOWSTART', type: BIGINT },
  { name: 'WINDOWEND', type: BIGINT },
]

const maxColumns = 4096
const maxTypeParts = 100_000

export function checkColumnCount(count: number, at: Span): void {
  if (count <= maxColumns) return
  throw new SqlError('LIMIT_EXCEEDED', `There can be at most ${maxColumns} columns`, { at })
}

/** Limits the total size of the column types, since each column can repeat a large custom type. */
export function checkColumnTypes(types: readonly SqlType[], at: Span | undefined): void {
  if (types.reduce((parts, type) => parts + checkTypeSize(type).size, 0) <= maxTypeParts) return
  const message = `The types of all columns must have at most ${maxTypeParts} parts`
  throw new SqlError('LIMIT_EXCEEDED', message, { at })
}

export const isSystemColumn = (name: string) => systemColumns.some((column) => column.name === name)
export const isWindowBound = (name: string) => name === 'WINDOWSTART' || name === 'WINDOWEND'

/** A column list, as in `CREATE STREAM`. */
export function formatColumns(columns: readonly Column[], notation = sqlNotation): string {
  const constraintOf = ({ role, header }: Column) => {
    if (role !== 'header') return role === 'key' ? ' KEY' : ''
    return header === undefined ? ' HEADERS' : ` HEADER('${header}')`
  }
  const definitionOf = (column: Column) => {
    if (column.role === 'proctime') return 'AS PROCTIME()'
    if (column.computation) return `AS ${column.computation.text}`
    return formatType(column.type, notation) + constraintOf(column)
  }
  return columns
    .map((column) => `${notation.nameOf(column.name)} ${definitionOf(column)}`)
    .join(', ')
}
