/**
 * Divides a share consumer's credit among its brokers. A fetch locks the records that it returns
 * and cannot be canceled, so it ties up its credit until it ends. Acknowledgements for the same
 * broker also queue behind it.
 *
 * Naru's brokers report when they have records, so credit goes only there, in fetches that never
 * wait. Apache Kafka reveals records only by delivering them, so its brokers are polled in turn.
 */

/** A share session that has partitions and a connection. */
export interface FetchSource {
  /** Whether it can send a fetch now. */
  readonly isReady: boolean
  /** Whether its broker reports records without a fetch. */
  readonly canWait: boolean
  /** Whether its broker has reported records or, if it cannot, the last fetch acquired any. */
  readonly hasBacklog: boolean
  /** When its last fetch ended. */
  readonly fetchedAtMs: number
  readonly acquiredAtMs: number
  readonly heldCount: number
  /** The credit of its fetch in flight. */
  readonly reservedCount: number
  readonly hasAcknowledgements: boolean
}

export interface PlannedFetch<S> {
  readonly source: S
  readonly maxRecords: number
  readonly maxWaitMs: number
}

/** While one broker has a backlog, the others get a turn this often. */
export const probeIntervalMs = 50
/** With too little credit to poll all brokers, one round of them takes about this long. */
const roundMs = 150
const minWaitMs = 5
/** The longest time for which a fetch can delay an acknowledgement. */
const maxHoldingWaitMs = 100

/** Plans fetches for at most `credit` records. Brokers take turns, so that none starves. */
export function planFetches<S extends FetchSource>(
  sources: readonly S[],
  { credit, nowMs, maxWaitMs }: { credit: number; nowMs: number; maxWaitMs: number },
): PlannedFetch<S>[] {
  const backlogs = sources.filter(({ hasBacklog }) => hasBacklog).length
  const unused = sources.reduce((sum, { reservedCount }) => sum + reservedCount, credit)
  const capacity = sources.reduce((sum, { heldCount }) => sum + heldCount, unused)
  const isOnly = sources.length === 1
  const isScarce = !isOnly && unused < 2 * sources.length
  const turnMs = Math.max(2 * minWaitMs, roundMs / sources.length)
  const idleWaitMs = isScarce ? Math.min(turnMs, maxWaitMs) : maxWaitMs
  const mayHaveRecords = (source: S) => {
    if (source.hasBacklog) return true
    // An acknowledgement can free a record, such as the next one of its key.
    if (source.canWait) return backlogs === 0 && source.hasAcknowledgements
    return backlogs === 0 || nowMs - source.fetchedAtMs >= probeIntervalMs
  }
  const ready = sources.filter((source) => source.isReady && mayHaveRecords(source))
  const plan: PlannedFetch<S>[] = []
  let left = credit
  for (const source of ready.sort((a, b) => turnOf(a) - turnOf(b))) {
    if (left === 0) break
    // A broker that may have no records gets a credit of only 1, which is enough to find out.
    const isProbe = !source.hasBacklog && !source.canWait && !isOnly
    const share = isProbe ? 1 : Math.ceil(capacity / (backlogs || sources.length))
    const maxRecords = Math.min(left, share)
    // A fetch with acknowledgements must not wait, because its response confirms them.
    const isUrgent = backlogs > 0 || source.hasAcknowledgements
    const waitMs = isUrgent ? 0 : Math.min(idleWaitMs, holdingWaitMs(source, nowMs))
    plan.push({ source, maxRecords, maxWaitMs: Math.floor(waitMs) })
    left -= maxRecords
  }
  return plan
}

/**
 * The broker that was fetched from longest ago goes first. One with due acknowledgements gets a
 * head start, because it can store them and the new locks in one write.
 */
function turnOf({ fetchedAtMs, hasBacklog, hasAcknowledgements }: FetchSource): number {
  return fetchedAtMs - (hasBacklog && hasAcknowledgements ? probeIntervalMs : 0)
}

/**
 * How long a fetch may wait while records of the same broker are being processed. Their
 * acknowledgements would queue behind it, so it waits a quarter of their processing time so far.
 */
function holdingWaitMs({ heldCount, acquiredAtMs }: FetchSource, nowMs: number): number {
  if (heldCount === 0) return Number.POSITIVE_INFINITY
  return Math.min(Math.max(minWaitMs, (nowMs - acquiredAtMs) / 4), maxHoldingWaitMs)
}
