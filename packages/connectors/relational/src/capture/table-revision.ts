/**
 * Helps sinks to set a failing table aside while the others continue. The Connect worker does not
 * parse table versions (table-version.ts), so a sink gives it a *revision*: a record's table,
 * version and baseline. See docs/internals/TABLE-STATES.md.
 */
import {
  ConnectError,
  type ConnectRecord,
  DataError,
  RetriableError,
  type SinkRecord,
  type SinkTaskContext,
  type TableRevision,
} from '@naru/connect-api'
import { tableVersionHeader, tableVersionOf, type Versions } from './table-version.ts'

/** The version of the last truncation, or of the last reload that deletes the rows it lacks. */
export function baselineOf({ cleared, replaced }: Versions): number {
  return Math.max(cleared, replaced)
}

/** Undefined unless the record has a valid table version. */
export function revisionOf({ headers }: ConnectRecord): TableRevision | undefined {
  try {
    const state = tableVersionOf(headers)
    return (
      state && {
        server: state.server,
        table: state.table,
        version: state.version,
        baseline: baselineOf(state),
      }
    )
  } catch (error) {
    if (error instanceof DataError) return undefined
    throw error
  }
}

/**
 * Gives a later record of a row the version and offset of the failed one, so that
 * `TableFailure.accepts` can try to write it. With its own version, the record could announce the
 * end of a reload whose other rows the sink has not stored yet.
 */
export function withVersionOf(failed: SinkRecord, later: SinkRecord): SinkRecord {
  const version = tableVersionOf(failed.headers)
  const headers = [...(later.headers ?? []), ...(version ? [tableVersionHeader(version)] : [])]
  return { ...later, offset: failed.offset, headers }
}

/**
 * Checks that a copy which begins with `record` will get all records since the table's baseline.
 * @param reachesCopy Whether the config sends a record to that copy.
 * @throws ConnectError
 */
export async function requireBaseline(
  { checkNewCopy }: Pick<SinkTaskContext<unknown>, 'checkNewCopy'>,
  record: SinkRecord,
  reachesCopy: (earlier: SinkRecord) => boolean,
): Promise<void> {
  const revision = revisionOf(record)
  if (revision === undefined) return
  await checkNewCopy?.(record, (earlier) => {
    const { server, table, version = 0 } = revisionOf(earlier) ?? {}
    if (server !== revision.server || table !== revision.table) return false
    try {
      return version >= revision.baseline && reachesCopy(earlier)
    } catch (error) {
      if (isPermanent(error)) return false
      throw error
    }
  })
}

/** Whether an error is expected, and would recur after a restart of the task. */
export function isPermanent(error: unknown): error is ConnectError {
  return error instanceof ConnectError && !(error instanceof RetriableError)
}

/** Removes what `reportError` has added, whose advice to skip the record would damage a copy. */
export function withoutAdvice(error: ConnectError): ConnectError {
  return error instanceof DataError && error.cause instanceof DataError ? error.cause : error
}
