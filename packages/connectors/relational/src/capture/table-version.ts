/** Orders table-wide changes among events that are ordered only by key. See TABLE-VERSIONS.md. */
import { type ConnectHeader, DataError } from '@naru/connect-api'

/** Each number is a version, or 0 for never. */
export interface Versions {
  /** Rises with each table-wide change. It is at least the time of that, in epoch milliseconds. */
  readonly version: number
  /** The last version at which all earlier rows ceased to exist, as in a truncation. */
  readonly cleared: number
  /** The last version at which rows changed without events. */
  readonly rewritten: number
  /** The last version from which the source sends every row again. Identifies that *load*. */
  readonly reloaded: number
  /** The last load that may lack earlier rows, which have ceased to exist without events. */
  readonly replaced: number
  /** The last load that has ended. All its records were durable before any had this number. */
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

/** The state of a source table at one of its events. Routing changes neither of its names. */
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
 * The value is `vVERSION CLEARED REWRITTEN RELOADED[/REPLACED/LOADED] PREFIX TABLE`, which is never
 * valid JSON. By default, `replaced` is 0 and the last load has ended.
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

/** Whether the events of this version cannot make a copy that has earlier rows equal the table. */
export function lacksRows({ cleared, rewritten, reloaded }: Versions): boolean {
  return rewritten > Math.max(cleared, reloaded)
}
