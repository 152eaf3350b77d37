/**
 * Decides what a record's table version means for the copy of a SQL or Iceberg sink.
 * capture/table-version.ts defines the version numbers.
 *
 * The copy is not emptied before a load, because its readers would see a partial table. Instead,
 * the sink remembers which rows it has *seen* in the load, and may sweep the others at the end. For
 * examples, see docs/internals/decisions/0020-load-before-deleting.md.
 */
import { lacksRows, noVersions, type Versions } from '../capture/table-version.ts'

/** A load that a copy has begun to apply. Readers keep the earlier rows until it is complete. */
export interface Load {
  /** Whether its end deletes the rows that have not been written since `replaced`. */
  readonly sweeps: boolean
}

/** What a copy has applied of one source table. The target stores it atomically with the rows. */
export interface CopyVersions extends Versions {
  /** Set until the load that began at `reloaded` has been applied from its beginning to its end. */
  readonly load?: Load | undefined
}

export interface CopyPolicy {
  /** The table is meant to equal the source's. */
  readonly keepsCopies: boolean
  /** Whether it loses the rows that the source table has lost without delete events. */
  readonly truncates: boolean
}

/**
 * Whose rows a copy has, including those of an unfinished load.
 * - `none`: none that can be the source table's.
 * - `own`: only the source table's, and all precede the event.
 * - `shared`: also those of other source tables.
 * - `undated`: rows that may be newer than the event.
 * - `unclaimed`: rows from before the sink kept versions, which any table may have written.
 */
export type Rows = 'none' | 'own' | 'shared' | 'undated' | 'unclaimed'

export interface Step {
  readonly versions: CopyVersions
  /** Whether all rows are deleted now, because the source table was truncated. */
  readonly clears: boolean
  /** Whether every row counts as unseen from now on, until it is written again. */
  readonly resetsSeen: boolean
  /** Why the copy would differ from its source. No step deletes rows that are not `own`. */
  readonly obstacle?: Exclude<Rows, 'none' | 'own'> | 'not-reloaded' | undefined
}

/** Takes a copy to the version of an event. An event of an earlier version changes nothing. */
export function advanceCopy(
  copy: CopyVersions,
  event: Versions,
  rows: Rows,
  { keepsCopies, truncates }: CopyPolicy,
): Step {
  const isNew = (name: keyof Versions) => event[name] > copy.version
  const losesRows = truncates && (isNew('cleared') || (keepsCopies && isNew('replaced')))
  const deletes = losesRows && rows === 'own'
  const clears = deletes && isNew('cleared')
  // The numbers start again at 0 when the source's offsets are reset. The rest of an unfinished
  // load then never comes, so that load ends, and proves nothing about the unseen rows.
  const isCutShort = isNew('version') && event.reloaded === 0 && copy.loaded < copy.reloaded
  const sweeps = deletes || (copy.load?.sweeps === true && !isCutShort)
  const isLoading = copy.load !== undefined || (keepsCopies && isNew('reloaded'))
  const highest = (name: keyof Versions) => Math.max(copy[name], event[name])
  const versions = {
    version: highest('version'),
    cleared: highest('cleared'),
    rewritten: highest('rewritten'),
    reloaded: highest('reloaded'),
    replaced: highest('replaced'),
    loaded: isCutShort ? copy.reloaded : highest('loaded'),
    load: isLoading ? { sweeps } : undefined,
  }
  const step = { versions, clears, resetsSeen: deletes && isLoading }
  if (rows === 'none' || clears) return step
  if (losesRows && rows !== 'own') return { ...step, obstacle: rows }
  const isStale = keepsCopies && isNew('rewritten') && lacksRows(event)
  return isStale ? { ...step, obstacle: 'not-reloaded' } : step
}

/**
 * Whether a copy must omit an event of `version`, because another partition has already delivered a
 * later truncation or load. A load makes the earlier writes obsolete, but the earlier deletes only
 * if it sweeps. Such a delete must not be applied: after a swap of tables or a change of the key,
 * it could remove a row of the load.
 */
export function isObsolete(
  copy: Versions,
  version: number,
  op: 'write' | 'delete',
  { keepsCopies, truncates }: CopyPolicy,
): boolean {
  if (truncates && version < copy.cleared) return true
  if (!keepsCopies) return false
  return op === 'write' ? version < copy.reloaded : truncates && version < copy.replaced
}

/**
 * Returns the load whose records are all in the topic, if the copy has yet to complete it. The sink
 * waits until all tasks have stored the topic's backlog, and completes the load if this still
 * returns it. Otherwise a later load has made some of its writes obsolete.
 */
export function endingLoad({ load, reloaded, loaded }: CopyVersions): number | undefined {
  return load !== undefined && loaded === reloaded ? loaded : undefined
}

/** Fills in `replaced` and `loaded` for a state that an older release stored without them. */
export function withLoadVersions<Stored extends Pick<Versions, 'reloaded'>>(stored: Stored) {
  return { ...noVersions, loaded: stored.reloaded, ...stored }
}
