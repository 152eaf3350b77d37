/**
 * Decides where a stored position lies in the log of the server that the source has reached now.
 *
 * An LSN names a place in only one *history*. A promoted standby or a restored backup shares the
 * log up to a *fork*, and has other transactions at the same LSNs after it. A position therefore
 * also names the history in which it was read, and the last transaction that it has delivered.
 * Keepalives move `lsn` beyond that transaction, which loses nothing if the source goes back.
 * A repeated snapshot sends rows from beyond `lsn`, so its position counts as delivered too.
 *
 * For example, a commit ends at 100, keepalives reach 500, and a standby that is at 300 is
 * promoted. The source continues from 100. With a delivered commit at 400, it would report a gap.
 */
import type { SourcePosition } from '@naru/connect-api'
import { formatLsn, lsnOf, parseLsn } from './lsn.ts'

/** Each promotion or point-in-time recovery starts a timeline. */
export interface Timeline {
  readonly id: number
  /** Two standbys can choose the same id, but hardly at the same LSN. */
  readonly start: bigint
}

export interface History {
  readonly systemId: string
  /** From the first to the current one. */
  readonly timelines: readonly Timeline[]
  /** When the server started. Its log only grows while it runs. */
  readonly startMicros: bigint
  readonly isStandby: boolean
}

export interface Commit {
  /** The start of its record. */
  readonly lsn: bigint
  /** Unknown for a transaction that was delivered in part. */
  readonly micros?: bigint
}

export interface Resumption {
  readonly position: SourcePosition
  /** The delivered transactions that the slot can still send. It must have them, in this order. */
  readonly expected: readonly Commit[]
}

/** Parses the file of `TIMELINE_HISTORY`, in which each line has a timeline and its end. */
export function parseTimelines(file: string, current: number): Timeline[] {
  const lines = [...file.matchAll(/^\s*(\d+)\s+([\da-f]+\/[\da-f]+)/gim)]
  const starts = [0n, ...lines.map((line) => parseLsn(line[2] as string))]
  return starts.map((start, at) => ({ id: Number(lines[at]?.[1] ?? current), start }))
}

/** The position of a snapshot, or of a slot from which nothing has been read. */
export function positionAt(history: History, lsn: bigint): SourcePosition {
  return { lsn, sent_lsn: lsn, ...labelOf(history) }
}

export function afterCommit(
  position: SourcePosition,
  { lsn, micros }: Required<Commit>,
  end: bigint,
): SourcePosition {
  return { ...position, lsn: end, sent_lsn: end, commit_lsn: lsn, commit_us: micros }
}

/**
 * The offset after a snapshot at `lsn`, from which the log continues as it would have before.
 * @param resumed What `resume` has made of `offset`, which names the history of the snapshot.
 */
export function afterSnapshot(
  offset: SourcePosition,
  resumed: SourcePosition | undefined,
  lsn: bigint,
): SourcePosition {
  const { timeline, timeline_lsn, commit_lsn, commit_us, ...rest } = offset
  return { ...(resumed ? { ...rest, ...resumed } : offset), snapshot_lsn: lsn }
}

/** A standby can change its timeline in the middle of a stream, so its positions name none. */
function labelOf({ systemId, timelines, startMicros, isStandby }: History): SourcePosition {
  const { id, start } = timelines.at(-1) as Timeline
  const timeline = isStandby ? {} : { timeline: id, timeline_lsn: start }
  return { system_id: systemId, ...timeline, server_start_us: startMicros }
}

/**
 * Returns where to continue, or why the slot cannot. An offset with only an `lsn`, such as
 * Debezium's, is taken to be of this history.
 * @param log The slot's confirmed position, and the end of the log.
 */
export function resume(
  offset: SourcePosition,
  history: History,
  log: { readonly confirmed: bigint; readonly end: bigint },
): Resumption | string {
  const numberOf = (name: string) =>
    offset[name] == null ? undefined : BigInt(offset[name] as number | bigint)
  const { confirmed, end } = log
  const lsn = lsnOf(offset)
  const stored = `the stored offset ${formatLsn(lsn)}`
  const system = offset['system_id'] ?? history.systemId
  if (system !== history.systemId) {
    return `belongs to the database system ${history.systemId}, and ${stored} to ${system}`
  }
  const sent = min(lsn, numberOf('sent_lsn') ?? lsn)
  const [commit, micros] = [numberOf('commit_lsn'), numberOf('commit_us')]
  const last = commit !== undefined && micros !== undefined && commit < lsn && { commit, micros }
  const snapshot = numberOf('snapshot_lsn') ?? 0n
  const resumeAt = (start: bigint): SourcePosition => ({
    ...positionAt(history, start),
    sent_lsn: sent,
    ...(snapshot > sent && { snapshot_lsn: snapshot }),
    ...(last && { commit_lsn: last.commit, commit_us: last.micros }),
  })
  const { transaction } = offset
  const partial = typeof transaction === 'string' ? parseLsn(transaction) : undefined
  const delivered = partial === undefined ? sent : partial + 1n
  const [needed, subject] =
    snapshot > delivered
      ? [snapshot, `the snapshot at ${formatLsn(snapshot)}`]
      : [delivered, stored]
  if (needed > end) return `belongs to a log that ends at ${formatLsn(end)}, before ${subject}`

  const fork = forkOf(offset['timeline'], numberOf('timeline_lsn') ?? 0n, history)
  const current = `timeline ${history.timelines.at(-1)?.id}`
  if (fork === 'unrelated') {
    return `is on ${current}, which does not continue timeline ${offset['timeline']} of ${stored}`
  }
  if (fork !== undefined && needed > fork) {
    return `is on ${current}, which lacks the transactions from ${formatLsn(fork)} to ${subject}`
  }
  const shared = min(lsn, fork ?? lsn)
  if (confirmed > shared) {
    const limit = shared === lsn ? stored : `the switch to ${current} at ${formatLsn(shared)}`
    return `was recreated or advanced: it is at ${formatLsn(confirmed)}, after ${limit}`
  }
  if (numberOf('server_start_us') === history.startMicros && lsn <= end) {
    return { position: resumeAt(lsn), expected: [] }
  }
  // A copy of the server's files keeps the timeline, so any restart may hide a fork. The slot of
  // such a copy is before that fork, and can show whether the delivered transactions are there.
  const expected = [
    ...(last && last.commit >= confirmed ? [{ lsn: last.commit, micros: last.micros }] : []),
    ...(partial === undefined ? [] : [{ lsn: partial }]),
  ]
  return { position: resumeAt(sent > confirmed ? sent : confirmed), expected }
}

/** Where the server's history leaves a timeline. Undefined if it does not, or none is named. */
function forkOf(id: unknown, start: bigint, { timelines }: History) {
  if (id == null) return undefined
  const at = timelines.findIndex((it) => it.id === Number(id) && it.start === start)
  return at < 0 ? 'unrelated' : timelines[at + 1]?.start
}

const min = (a: bigint, b: bigint): bigint => (a < b ? a : b)
