/**
 * The header `__naru.table`, which orders the changes that concern a whole table.
 *
 * A topic orders only the events of one key, but a TRUNCATE or ALTER TABLE affects every key. The
 * source therefore gives each such change a rising version, and puts the current numbers into every
 * record. A sink applies the change at the first record of the new version, and recognizes the
 * older records that other partitions deliver afterwards. If rows have changed without events, the
 * source sends the whole table again. That load is identified by the version at which it begins.
 * See docs/internals/TABLE-VERSIONS.md.
 */
import { type ConnectHeader, DataError } from '@naru/connect-api'

/** Each number is a version, or 0 for never. */
export interface Versions {
  /** The current version, which is at least the time of its change in epoch milliseconds. */
  readonly version: number
  /** The last version at which all earlier rows ceased to exist, as in a truncation. */
  readonly cleared: number
  /** The last version at which rows changed without events, as when DDL converts a column. */
  readonly rewritten: number
  /** The version at which the last load began. */
  readonly reloaded: number
  /**
   * The last load before which rows may have disappeared without delete events, as when a table
   * partition is dropped. At the end of such a load, a sink deletes the rows that were not sent.
   */
  readonly replaced: number
  /**
   * The last load that has ended, or that a truncation has cut short. The source raises this number
   * only when all records that it has sent for that load are durable.
   */
  readonly loaded: number
}

export const noVersions: Versions = {
  version: 0,
  cleared: 0,
  rewritten: 0,
  reloaded: 0,
  replaced: 0,
  loaded: 0,
}

/** The header's content. Its names identify the table even if a transform changes the topic. */
export interface TableVersion extends Versions {
  /** The source's `topic.prefix`. */
  readonly server: string
  /** The qualified name in that server. */
  readonly table: string
}

/** Identifies a source table in a sink, as `PREFIX:TABLE`. Empty for a record without a version. */
export function sourceNameOf(version: TableVersion | undefined): string {
  return version === undefined ? '' : `${version.server}:${version.table}`
}

const headerKey = '__naru.table'
const headerPattern =
  /^v(\d{1,15}) (\d{1,15}) (\d{1,15}) (\d{1,15})(?:\/(\d{1,15})\/(\d{1,15}))? ([\w.-]+) (.+)$/s

/**
 * The value is `vVERSION CLEARED REWRITTEN RELOADED[/REPLACED/LOADED] PREFIX TABLE`. The part in
 * brackets is omitted if `replaced` is 0 and the last load has ended.
 */
export function tableVersionHeader(state: TableVersion): ConnectHeader {
  const { version, cleared, rewritten, reloaded, replaced, loaded, server, table } = state
  const load = replaced === 0 && loaded === reloaded ? '' : `/${replaced}/${loaded}`
  const value = `v${version} ${cleared} ${rewritten} ${reloaded}${load} ${server} ${table}`
  return { key: headerKey, schema: { type: 'string' }, value }
}

/**
 * Returns undefined for a record of another source, or one whose header a transform has removed.
 * @throws DataError if the header is malformed.
 */
export function tableVersionOf(
  headers: readonly ConnectHeader[] | undefined,
): TableVersion | undefined {
  const header = headers?.findLast(({ key }) => key === headerKey)
  if (header === undefined) return undefined
  const match = headerPattern.exec(String(header.value))
  if (match === null) {
    throw new DataError(`The header ${headerKey} must have four versions, a prefix and a table`)
  }
  const [, version, cleared, rewritten, reloaded, replaced, loaded, server = '', table = ''] = match
  return {
    server,
    table,
    version: Number(version),
    cleared: Number(cleared),
    rewritten: Number(rewritten),
    reloaded: Number(reloaded),
    replaced: Number(replaced ?? 0),
    loaded: Number(loaded ?? reloaded),
  }
}

/**
 * Whether rows have changed without events, and neither a truncation nor a load has followed. A
 * sink that has stored those rows never receives their new values.
 */
export function lacksRows({ cleared, rewritten, reloaded }: Versions): boolean {
  return rewritten > Math.max(cleared, reloaded)
}
