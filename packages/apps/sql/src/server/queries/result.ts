import type { Column } from '../../catalog/source.ts'
import type { StatementOf } from '../../parser/ast.ts'
import type { Row } from '../../types/value.ts'
import type { Session } from '../session.ts'

export interface ResultRow {
  readonly values: Row
  /** A table's row was deleted. Only its key columns have values. */
  readonly isTombstone: boolean
}

/** A query that has started. It runs until its signal aborts. */
export interface QueryResult {
  readonly id: string
  readonly columns: readonly Column[]
  readonly isContinuous: boolean
  /** The reader of `batches` applies it. */
  readonly limit: number | undefined
  readonly batches: AsyncIterable<Iterable<ResultRow>>
  finalMessage(isLimitReached: boolean): string | undefined
}

export const finalMessage = (isLimitReached: boolean) =>
  isLimitReached ? 'Limit Reached' : 'Query Completed'

export interface QueryRequest {
  /** The statement's text, as the request has it. */
  readonly sql: string
  readonly statement: StatementOf<'select'>
  readonly session: Session
  /** Aborts when the response ends. A reason other than an `Error` is a normal end. */
  readonly controller: AbortController
}

export function throwIfFailed({ reason }: AbortSignal): void {
  if (reason instanceof Error) throw reason
}
