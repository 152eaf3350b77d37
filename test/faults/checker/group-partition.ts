/** Checks how the successive, and briefly overlapping, owners of a partition consumed it. */
import type { Anomaly, Finding } from './finding.ts'
import type { Assign, Commit, Committed } from './operation-log.ts'

/** Contiguous offsets that a member received in one poll. */
export interface ReadRange {
  readonly kind: 'read'
  readonly client: string
  readonly partition: number
  readonly from: number
  readonly to: number
  readonly atMs: number
}

/** The log as observed by all clients. */
export interface ObservedLog {
  /** The log end offset. */
  readonly end: number
  /** The times at which standalone consumers received records. */
  readonly readMs: readonly number[]
}

/** A member that was assigned the partition and has not reported its revocation. */
interface Owner {
  sinceMs: number
  /**
   * The lowest offset that the member may read: the committed offset at the time of assignment, or
   * the member's own latest commit.
   */
  from: number
  /** The member's position; undefined before its first read. */
  next: number | undefined
  isNew: boolean
  readMs: number
  /** How long the member has kept consuming concurrently with a newer owner. */
  sharedMs: number
}

/**
 * A member learns that it lost a partition from a heartbeat or a session timeout, which can be slow
 * on a busy machine or during coordinator failover.
 */
const maxSharedMs = 15_000
/** Caps the time counted between two reads, so that stalls and outages are excluded. */
const maxReadGapMs = 1_000
const maxAbandonedMs = 60_000

export class GroupPartition {
  readonly #partition: number
  readonly #owners = new Map<string, Owner>()
  /** Acknowledged commits in time order. Offsets increase unless there is an anomaly. */
  readonly #commits: {
    readonly endMs: number
    readonly offset: number
    readonly client: string
  }[] = []
  /** The highest offset in any commit request. */
  #maxRequestedOffset = 0
  readonly #ranges: ReadRange[] = []
  readonly #findings: Finding[] = []

  constructor(partition: number) {
    this.#partition = partition
  }

  onAssign({ client, partitions, atMs }: Assign): void {
    const previous = this.#owners.get(client)
    if (!partitions.includes(this.#partition)) {
      this.#owners.delete(client)
      return
    }
    const next = previous?.next
    // A member that keeps the partition resumes from its position, even if other members advanced
    // while it was stalled.
    const from = Math.min(this.#commits.at(-1)?.offset ?? 0, next ?? Infinity)
    const member = { sinceMs: atMs, from, next, isNew: true, readMs: atMs, sharedMs: 0 }
    this.#owners.set(client, member)
  }

  add(event: ReadRange | Commit | Committed): void {
    if (event.kind === 'commit')
      this.#maxRequestedOffset = Math.max(this.#maxRequestedOffset, event.offset)
    else if (event.kind === 'committed') this.#onCommitted(event)
    else this.#onRead(event)
  }

  findings({ end, readMs }: ObservedLog, isHealed: boolean): Finding[] {
    if (isHealed) this.#findUnseen(end)
    this.#findAbandoned(readMs)
    return this.#findings
  }

  #onCommitted({ client, offset, beginMs, endMs }: Committed): void {
    const previous = this.#commits.findLast((commit) => commit.endMs < beginMs)
    const isRegression = previous !== undefined && offset < previous.offset
    if (isRegression) {
      const detail = `${client} at ${endMs}, after ${previous.offset} by ${previous.client}`
      this.#report('commit-regression', offset, detail)
    }
    const highest = this.#commits.at(-1)?.offset ?? -1
    // Record the regression so that it is not reported again for each later commit.
    if (isRegression || offset > highest) this.#commits.push({ endMs, offset, client })
    const member = this.#owners.get(client)
    if (member !== undefined) member.from = Math.max(member.from, offset)
  }

  #onRead(range: ReadRange): void {
    this.#ranges.push(range)
    const { client, from, to, atMs } = range
    const member = this.#owners.get(client)
    // The records were fetched before the partition was revoked.
    if (member === undefined) return
    if (member.isNew || from !== member.next) this.#checkStartOffset(member, range)
    this.#findShared(member, range)
    Object.assign(member, { next: to, isNew: false, readMs: atMs })
  }

  /** Validates a member's first read, or a read that does not start at its position. */
  #checkStartOffset(
    { from: lowest, next = 0, isNew, sinceMs }: Owner,
    { client, from }: ReadRange,
  ): void {
    const highest = isNew ? Math.max(this.#maxRequestedOffset, next) : next
    const detail = `${client}, assigned at ${sinceMs}`
    if (from < lowest) this.#report('repeated', from, `${detail}, after a commit of ${lowest}`)
    if (from > highest) this.#report('skipped', highest, `${detail}, resumed at offset ${from}`)
  }

  #findShared(member: Owner, { client, from, atMs }: ReadRange): void {
    const newerOwner = [...this.#owners].find(
      ([, other]) => other.sinceMs > member.sinceMs && !other.isNew,
    )
    if (newerOwner === undefined) return
    const isReported = member.sharedMs > maxSharedMs
    member.sharedMs += Math.min(atMs - member.readMs, maxReadGapMs)
    if (isReported || member.sharedMs <= maxSharedMs) return
    this.#report(
      'shared',
      from,
      `${client}, although ${newerOwner[0]} has owned the partition since ${newerOwner[1].sinceMs}`,
    )
  }

  #findUnseen(end: number): void {
    let next = 0
    for (const { from, to } of this.#ranges.toSorted((a, b) => a.from - b.from)) {
      if (from > next) this.#report('unseen', next, `by any member, up to ${from}`)
      next = Math.max(next, to)
    }
    if (next < end) this.#report('unseen', next, `by any member, up to ${end}`)
  }

  /**
   * Checks that rebalances terminate. Time only counts while standalone consumers make progress,
   * which excludes cluster outages.
   */
  #findAbandoned(standaloneReadMs: readonly number[]): void {
    let next = 0
    let sinceMs = 0
    let unreadMs = 0
    for (const [index, ms] of standaloneReadMs.entries()) {
      const previous = next
      while ((this.#ranges[next]?.atMs ?? Infinity) <= ms) next++
      const isReported = unreadMs > maxAbandonedMs
      unreadMs += Math.min(ms - (standaloneReadMs[index - 1] ?? ms), maxReadGapMs)
      if (next > previous || next === 0) [sinceMs, unreadMs] = [ms, 0]
      if (isReported || unreadMs <= maxAbandonedMs) continue
      const { client, to } = this.#ranges[next - 1] as ReadRange
      this.#report('abandoned', to, `by ${client}, and not consumed since ${sinceMs}`)
    }
  }

  #report(error: Anomaly, offset: number, detail: string): void {
    this.#findings.push({ error, partition: this.#partition, offset, detail })
  }
}
