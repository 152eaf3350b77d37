/** Checks that the members of a group can account for each failed attempt, and for its error. */
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { Job } from './job-log.ts'
import type { Acknowledgement, Delivery, Exchange } from './observations.ts'
import type { ShareOptions } from './share-options.ts'

/** A fetch can wait this long at the broker after its member has given it up. */
const maxLingerMs = 500
const abandonment = /before the record was acknowledged$/

interface Attempt {
  readonly delivery: Delivery
  outcome?: Acknowledgement
  isConfirmed?: boolean
}

export class AttemptOracle {
  readonly #cluster: ReplicationCluster
  readonly #options: ShareOptions
  /** In the order of their responses. */
  readonly #attempts = new Map<Job, Attempt[]>()
  readonly #pendingFetches = new Set<object>()
  /** When fetches ended without a response. Each may have used an attempt of any record. */
  readonly #lostFetchesMs: number[] = []
  /** Checks that wait for pending fetches. Each is repeated until it returns true. */
  #deferredChecks: (() => boolean)[] = []

  constructor(cluster: ReplicationCluster, options: ShareOptions) {
    this.#cluster = cluster
    this.#options = options
  }

  deliveriesOf(job: Job): Delivery[] {
    return this.#attemptsOf(job).map(({ delivery }) => delivery)
  }

  /** The most attempts that the record can have had, if `pendingCount` fetches have it too. */
  maxAttempts(job: Job, pendingCount = this.#pendingFetches.size): number {
    return this.#attemptsOf(job).length + this.#lostFetchesMs.length + pendingCount
  }

  onFetching(fetch: object): void {
    this.#pendingFetches.add(fetch)
  }

  /** Must follow `onDelivered` for the records of the response. */
  onFetchEnded(fetch: object, { isLost }: { isLost: boolean }): void {
    this.#pendingFetches.delete(fetch)
    if (isLost) this.#lostFetchesMs.push(this.#cluster.clock.monotonic())
    this.#deferredChecks = this.#deferredChecks.filter((check) => !check())
  }

  /** Calls `check` with how many of the fetches that are pending now remain so, until none does. */
  whilePending(check: (pendingCount: number) => void): void {
    const fetches = new Set(this.#pendingFetches)
    const isFinal = () => {
      const pendingCount = fetches.intersection(this.#pendingFetches).size
      check(pendingCount)
      return pendingCount === 0
    }
    if (!isFinal()) this.#deferredChecks.push(isFinal)
  }

  onDelivered(delivery: Delivery, { isRevoked }: { isRevoked: boolean }): void {
    const attempt = { delivery }
    if (!isRevoked) this.#checkFailures(delivery.job, delivery.deliveryCount - 1, attempt)
    this.#attemptsOf(delivery.job).push(attempt)
  }

  onAcknowledging(delivery: Delivery, outcome: Acknowledgement): void {
    const attempt = this.#attemptOf(delivery)
    if (attempt !== undefined) attempt.outcome = outcome
  }

  onConfirmed(delivery: Delivery): void {
    const attempt = this.#attemptOf(delivery)
    if (attempt !== undefined) attempt.isConfirmed = true
  }

  /**
   * A leader that has confirmed an acknowledgement, even a late one, has not delivered the record
   * to another member in between. A lost fetch may have returned it to the first member, though.
   */
  checkLatest(delivery: Delivery, { isRepeated }: Acknowledgement, { sentMs }: Exchange): void {
    const lostMs = this.#lostFetchesMs.at(-1) ?? Number.NEGATIVE_INFINITY
    if (isRepeated || lostMs >= delivery.receivedMs - maxLingerMs) return
    const later = this.deliveriesOf(delivery.job).find(
      ({ fetch, receivedMs }) => fetch.sentMs > delivery.receivedMs && receivedMs < sentMs,
    )
    checkInvariant(
      later === undefined,
      'an acknowledgement fails after a later delivery',
      () =>
        `${delivery.job.name} of ${delivery.receivedMs} was delivered again at ${later?.receivedMs}`,
    )
  }

  /** A dead letter for a record that was rejected, or whose last attempt has failed. */
  onDeadLetter(
    job: Job,
    { isRejected, error }: { isRejected: boolean; error?: string | undefined },
  ) {
    const { deliveryCountLimit } = this.#options
    if (!isRejected) this.#checkFailures(job, deliveryCountLimit)
    const isLast = ({ delivery, outcome }: Attempt) =>
      isRejected
        ? outcome?.type === 'reject'
        : outcome?.type === 'release' &&
          (delivery.deliveryCount === deliveryCountLimit || outcome.isRepeated === true)
    const candidates = this.#attemptsOf(job).filter(isLast)
    const certain = candidates.find((it) => it.isConfirmed && !it.outcome?.isRepeated)
    const errors = (certain ? [certain] : candidates).map(({ outcome }) => outcome?.error)
    const isAbandonment = error !== undefined && abandonment.test(error)
    checkInvariant(
      errors.includes(error) || (!isRejected && certain === undefined && isAbandonment),
      'a dead letter has the error of the last failure',
      () => `${job.name} has ${error}, expected one of ${JSON.stringify(errors)}`,
    )
  }

  onReset(): void {
    this.#attempts.clear()
  }

  /**
   * The latest delivery shows the failures before it. Each further one needs a delivery that was
   * not postponed, or a fetch without a response.
   */
  #checkFailures(job: Job, failures: number, current?: Attempt): void {
    const attempts = this.#attemptsOf(job)
    const latest = attempts.at(-1)?.delivery
    const known = latest === undefined ? 0 : latest.deliveryCount - 1
    if (failures <= known) return
    const { clock } = this.#cluster
    const producedMs = Number(job.record.timestamp) - clock.now() + clock.monotonic()
    const sinceMs = latest?.fetch.sentMs ?? producedMs
    const mayHaveFailed = (it: Attempt) =>
      it !== current &&
      it.delivery.receivedMs >= sinceMs &&
      !(it.isConfirmed && it.outcome?.type === 'postpone')
    const lostCount = () => this.#lostFetchesMs.filter((ms) => ms >= sinceMs - maxLingerMs).length
    const seen = attempts.filter(mayHaveFailed).length
    if (failures <= known + seen + lostCount()) return
    const { length } = attempts
    this.whilePending((pendingCount) => {
      const later = attempts.slice(length).filter(mayHaveFailed).length
      const maxFailures = known + seen + later + lostCount() + pendingCount
      checkInvariant(
        failures <= maxFailures,
        'only a failure costs an attempt',
        () => `${job.name} has failed ${failures} times, expected <= ${maxFailures}`,
      )
    })
  }

  #attemptOf(delivery: Delivery): Attempt | undefined {
    return this.#attemptsOf(delivery.job).find((attempt) => attempt.delivery === delivery)
  }

  #attemptsOf(job: Job): Attempt[] {
    const attempts = this.#attempts.get(job) ?? []
    this.#attempts.set(job, attempts)
    return attempts
  }
}
