/**
 * Enforces `naru.producer.state.max.entries` (see KIP-936 for the problem) by refusing new
 * producers. Evicting old ones instead would let their retries through as duplicates.
 *
 * The limit is shared among topics. Batches name no user, so the entries of a follower or of a
 * restarted broker have no other owner, and topics keep anonymous clients apart too. A user can
 * affect only the topics that it may write to, whose producers it could fence anyway.
 *
 * Rule D20 is in docs/internals/REPLICATION.md.
 */
import { type Clock, type Logger, SharedLimit } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import type { ProducerState } from '@naru/partition'

/** High, since a broker may have one main topic. No topic is refused below this utilization. */
const topicSharePercent = 75
/**
 * Entries that a partition may hold even if other topics have used up the limit. They take about as
 * much memory as the partition does anyway.
 */
export const reservedEntries = 100
const reportIntervalMs = 60_000

interface Replica {
  readonly topic: string
  readonly state: { readonly producers: ProducerState }
}

export class ProducerLimit {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #limit: SharedLimit
  #lastReportMs = Number.NEGATIVE_INFINITY
  /** Called at most once a minute while producers are refused. */
  onReached: (() => void) | undefined

  constructor({ clock, logger }: { clock: Clock; logger: Logger }, maxEntries: number) {
    this.#clock = clock
    this.#logger = logger
    this.#limit = new SharedLimit({
      subject: 'producer ids and idempotency keys (naru.producer.state.max.entries)',
      capacity: maxEntries,
      sharePercent: topicSharePercent,
    })
  }

  /** The used fraction. May exceed 1, because only a leader's appends for clients are refused. */
  get utilization(): number {
    return this.#limit.used / this.#limit.capacity
  }

  /** Counts the entries of a new replica until it is released. */
  track({ topic, state }: Replica): void {
    state.producers.onResize = (delta) => this.#limit.charge(topic, delta)
  }

  release({ state: { producers } }: Replica): void {
    producers.onResize?.(-producers.entryCount)
    producers.onResize = undefined
  }

  /** Returns an error if the replica must not gain an entry. Clients retry it unchanged (D20). */
  checkNewProducer({ topic, state }: Replica): KafkaError | undefined {
    if (state.producers.entryCount < reservedEntries || this.#limit.allows(topic)) return undefined
    this.#report(topic)
    return kafkaErrors.NOT_ENOUGH_REPLICAS.withMessage(this.#limit.explain(topic))
  }

  #report(topic: string): void {
    const nowMs = this.#clock.monotonic()
    if (nowMs < this.#lastReportMs + reportIntervalMs) return
    this.#lastReportMs = nowMs
    const { used: entries, capacity: maxEntries } = this.#limit
    const topicEntries = this.#limit.heldBy(topic)
    this.#logger.warn('producer-state-limit-reached', { topic, topicEntries, entries, maxEntries })
    this.onReached?.()
  }
}
