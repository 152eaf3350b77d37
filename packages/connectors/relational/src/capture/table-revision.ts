/** What the worker needs to know about table versions. See TABLE-STATES.md. */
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

/** See `TableRevision.baseline`. */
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
 * Puts a later state of a row in the place of a failed record, for `TableFailure.accepts`. The
 * later version could announce the end of a reload whose other rows the copy still lacks.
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
