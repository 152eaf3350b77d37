/**
 * What the main thread and a query thread exchange for a `SELECT`: the main thread sends a job, and
 * receives the response in chunks. If the query thread is lost, the *cursors* in those chunks let
 * another thread continue reading a topic without repeating a row.
 */
import type { Catalog } from '../../catalog/catalog.ts'
import type { Column } from '../../catalog/source.ts'
import { expandViews } from '../../catalog/views.ts'
import type { StatementOf } from '../../parser/ast.ts'
import { parseStatement } from '../../parser/parse.ts'
import type { Row } from '../../types/value.ts'
import type { QueryProperties } from '../config.ts'
import type { Notice } from '../query-report.ts'

/** How far the output of a partition has got. */
export interface Cursor {
  readonly partition: number
  readonly offset: bigint
  /** How many rows of the record at `offset` are done. */
  readonly rows: number
}

export interface ResultRow {
  readonly values: Row
  /** A table's row was deleted. Only its key columns have values. */
  readonly isTombstone: boolean
  /** Where a query of a topic continues after this row. */
  readonly cursor?: Cursor
}

/** A query that has started. It runs until its call is canceled. */
export interface QueryResult {
  readonly columns: readonly Column[]
  readonly isContinuous: boolean
  /** The query's LIMIT, which the reader of `batches` must apply. */
  readonly limit: number | undefined
  readonly batches: AsyncIterable<Iterable<ResultRow>> | Iterable<ResultRow>[]
  finalMessage(isLimitReached: boolean): string | undefined
}

export const finalMessage = (isLimitReached: boolean) =>
  isLimitReached ? 'Limit Reached' : 'Query Completed'

/** A part of a response. With the parts before it, it tells another thread how to continue. */
export interface Chunk {
  readonly text: string
  /** The number of rows so far. */
  readonly count: number
  /** The cursors that have moved since the previous chunk. */
  readonly cursors: readonly Cursor[]
  /** Ends the response, although the job has yet to clean up. */
  readonly isLast?: boolean
  /** If set, the chunk has nothing but the current notices of the query. */
  readonly notices?: readonly Notice[]
}

export type ResultFormatName = 'v1' | 'array' | 'delimited'

/** A `SELECT` for a thread. It has the text, because a syntax tree cannot be cloned. */
export interface SelectJob {
  readonly id: string
  readonly sql: string
  readonly variables: Readonly<Record<string, string>>
  readonly properties: QueryProperties
  readonly format: ResultFormatName
  /** Whether to send tombstones. The clients of ksqlDB would take one for an error. */
  readonly marksTombstones: boolean
  /** Whether the client has asked for notices. See notices.ts. */
  readonly wantsNotices: boolean
  /** The number of rows that a lost thread has sent, if it has sent the header. */
  readonly sentCount?: number | undefined
}

/** What a job that reads one topic needs to start, or to continue. */
export interface TopicJob {
  readonly id: string
  readonly headers: Readonly<Record<string, string>>
  readonly cursors: readonly Cursor[]
}

/** The statement of a job, with its views expanded. */
export function statementOf(
  { sql, variables }: Pick<SelectJob, 'sql' | 'variables'>,
  { views }: Catalog,
): StatementOf<'select'> {
  const statement = parseStatement(sql, variables) as StatementOf<'select'>
  return { ...statement, query: expandViews(statement.query, views) }
}

export const offsetsOf = (cursors: readonly Cursor[]) =>
  new Map(cursors.map(({ partition, offset }) => [partition, offset]))
