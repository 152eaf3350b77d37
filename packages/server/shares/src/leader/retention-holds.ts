/** Keeps delayed records from being deleted by `retention.ms` before they are due. */
import type { Clock, Logger } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { type RetentionHold, raiseRetentionHold } from '@naru/metadata'
import { isError, type KafkaError, type TopicId } from '@naru/model'
import type { LocalReplica } from '@naru/replicas'

/** A hold grows in steps of at least this, so that a stream of delayed records seldom raises it. */
const minStepMs = 3_600_000
/**
 * The age of a batch counts up to this many retention periods. Producers choose timestamps, and an
 * ancient one must not disable the retention of its topic.
 */
const maxAgeInPeriods = 1.5

interface RetentionHoldsOptions {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'submit'>
  readonly clock: Clock
  readonly logger: Logger
}

interface HoldRequest {
  readonly hold: RetentionHold
  readonly result: Promise<KafkaError | undefined>
}

export class RetentionHolds {
  readonly #options: RetentionHoldsOptions
  /** The latest unanswered request of each topic, which covers the earlier ones. */
  readonly #requests = new Map<TopicId, HoldRequest>()

  constructor(options: RetentionHoldsOptions) {
    this.#options = options
  }

  /**
   * The wall-clock time until which time-based retention keeps a batch of this timestamp. May be
   * infinite. A batch without a timestamp counts as one retention period old.
   */
  retainedUntilMs({ config, topicId }: LocalReplica, timestampMs: number): number {
    const { metadata, clock } = this.#options
    const { retentionMs } = config
    if (retentionMs < 0) return Infinity
    const fromMs = retainedFromMs(timestampMs, retentionMs, clock.now())
    return Math.max(
      fromMs + retentionMs,
      heldUntilMs(metadata.image.retentionHolds.get(topicId), fromMs),
    )
  }

  /**
   * Keeps the batches from `timestampMs` on for at least half of `retention.ms` beyond `dueAtMs`.
   * Returns undefined if they are kept already. Otherwise resolves once the hold is committed. A
   * batch that is older than {@link maxAgeInPeriods} may still be deleted earlier,
   * which {@link retainedUntilMs} shows.
   */
  hold(
    replica: LocalReplica,
    { timestampMs, dueAtMs }: { timestampMs: number; dueAtMs: number },
  ): Promise<KafkaError | undefined> | undefined {
    const { metadata, clock } = this.#options
    const { topicId, config } = replica
    const { retentionMs } = config
    if (retentionMs < 0) return undefined
    const nowMs = clock.now()
    const oldestMs = nowMs - maxAgeInPeriods * retentionMs
    const batchMs = retainedFromMs(timestampMs, retentionMs, nowMs)
    const fromMs = Math.min(Math.max(batchMs, oldestMs), nowMs)
    const neededMs = dueAtMs + retentionMs / 2
    if (neededMs <= nowMs || neededMs <= fromMs + retentionMs) return undefined
    if (neededMs <= heldUntilMs(metadata.image.retentionHolds.get(topicId), fromMs))
      return undefined
    const pending = this.#requests.get(topicId)
    if (neededMs <= heldUntilMs(pending?.hold, fromMs)) return pending?.result

    const stepMs = Math.max(Math.ceil(retentionMs / 4), minStepMs)
    const roundUp = (ms: number) => BigInt(Math.ceil(ms / stepMs) * stepMs)
    const needed = { topicId, retentionMs: roundUp(neededMs - fromMs), untilMs: roundUp(neededMs) }
    const hold = raiseRetentionHold(pending?.hold, needed, nowMs)
    const result = this.#submit(replica.topic, hold).finally(() => {
      if (this.#requests.get(topicId)?.hold === hold) this.#requests.delete(topicId)
    })
    this.#requests.set(topicId, { hold, result })
    return result
  }

  async #submit(topic: string, hold: RetentionHold): Promise<KafkaError | undefined> {
    const { metadata, logger } = this.#options
    const granted = await metadata.submit({ type: 'holdRetention', ...hold })
    if (isError(granted)) return granted
    const { retentionMs, untilMs } = metadata.image.retentionHolds.get(hold.topicId) ?? hold
    logger.info('retention-held', { topic, retentionMs, untilMs })
    return undefined
  }
}

/** Without timestamps, retention counts from the last write to a segment, which is unknown here. */
function retainedFromMs(timestampMs: number, retentionMs: number, nowMs: number): number {
  return timestampMs < 0 ? Math.max(0, nowMs - retentionMs) : timestampMs
}

function heldUntilMs(hold: RetentionHold | undefined, fromMs: number): number {
  if (hold === undefined) return -Infinity
  return Math.min(fromMs + Number(hold.retentionMs), Number(hold.untilMs))
}
