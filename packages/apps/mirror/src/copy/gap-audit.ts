/**
 * Detects deletions that the copy of a compacted topic has missed. If the mirror lags, the source
 * may remove a tombstone before it is copied, and the copy keeps that key forever. Any gap in the
 * fetched offsets may have held one, so the mirror stores that an audit is due before it copies on.
 * The audit compares the keys of both logs (deleted-keys.ts), and clears that note if it finds none
 * that only the copy has.
 */
import type { TopicConfigEntry } from '@naru/client'
import { formatPartition } from '@naru/client'
import type { FetchedBatches } from '@naru/client/internal'
import { batchesOf, readBatchHeader } from '@naru/records'
import { deletedKeysOf, describeDeletedKeys } from '../deleted-keys.ts'
import { messageOf } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { type Audit, partitionKey } from '../store.ts'
import { configValue, hasPolicy } from '../sync/topic-configs.ts'
import type { MirroredPartition } from './strategy.ts'

/** A partition that keeps passing gaps spends at most a tenth of the time in comparisons. */
const restFactor = 9
const retryMs = 10_000

/** Whether the batches, which were fetched at `position`, lack any of their offsets. */
export function hasGap(position: bigint, fetched: readonly Pick<FetchedBatches, 'bytes'>[]) {
  let expected = position
  for (const batch of fetched.values().flatMap(({ bytes }) => batchesOf(bytes))) {
    const { baseOffset, lastOffset, recordCount } = readBatchHeader(batch)
    if (baseOffset > expected || recordCount <= lastOffset - baseOffset) return true
    expected = lastOffset + 1n
  }
  return false
}

/** The audit of one partition, for as long as a worker owns it. */
export class GapAudit {
  readonly #mirror: Mirror
  readonly #at: MirroredPartition
  readonly #key: string
  /** When the copy was last known to be empty. */
  #emptyAtMs = -Infinity
  #configs: { readonly entries: readonly TopicConfigEntry[]; readonly atMs: number } | undefined
  /** Whether this worker has stored that a comparison is needed. The table may lag behind. */
  #isRecorded = false
  /** False until the first comparison begins, and again after each gap. */
  #isCovered = false
  #restUntilMs = 0

  constructor(mirror: Mirror, at: MirroredPartition) {
    this.#mirror = mirror
    this.#at = at
    this.#key = partitionKey(at.link, at.partition)
  }

  get isDue(): boolean {
    const { store, clock } = this.#mirror.context
    if (this.#isCovered || clock.monotonic() < this.#restUntilMs) return false
    return this.#isRecorded || store.audits.has(this.#key)
  }

  onEmptyCopy(): void {
    this.#emptyAtMs = this.#mirror.context.clock.monotonic()
  }

  /** Must resolve before the batches after the gap are written. */
  async onGap(): Promise<void> {
    const { store, clock } = this.#mirror.context
    const configs = await this.#sourceConfigs()
    if (!hasPolicy(configs, 'compact')) return
    // A copy that was empty less than `delete.retention.ms` ago is safe: a tombstone stays for that
    // long after compaction has removed the records of its key.
    const retentionMs = Number(configValue(configs, 'delete.retention.ms'))
    if (clock.monotonic() - this.#emptyAtMs < retentionMs) return
    this.#isCovered = false
    if (this.#isRecorded) return
    await this.#store(store.audits.get(this.#key) ?? {})
    this.#isRecorded = true
  }

  /** Compares the keys, and stores the result while `isOwner`. Never rejects. */
  async run(isOwner: () => boolean): Promise<void> {
    const { clock, logger } = this.#mirror.context
    const { link, partition } = this.#at
    const fields = { mirror: link.mirror, partition: formatPartition({ ...link, partition }) }
    const startMs = clock.monotonic()
    this.#isCovered = true
    try {
      const deletedKeys = await deletedKeysOf(this.#mirror, this.#at, this.#mirror.signal)
      this.#restUntilMs = clock.monotonic() + restFactor * (clock.monotonic() - startMs)
      if (!isOwner()) return
      if (deletedKeys !== undefined) {
        const reason = describeDeletedKeys(deletedKeys, link)
        logger.warn('mirror-tombstones-missed', { ...fields, reason })
        await this.#store({ deletedKeys })
      } else if (this.#isCovered) {
        this.#isRecorded = false
        await this.#store(null)
      }
    } catch (error) {
      this.#isCovered = false
      this.#restUntilMs = clock.monotonic() + retryMs
      if (isOwner()) logger.warn('mirror-audit-failed', { ...fields, reason: messageOf(error) })
    }
  }

  #store(audit: Audit | null): Promise<void> {
    const { store } = this.#mirror.context
    return store.report(store.audits.record(this.#key, audit))
  }

  async #sourceConfigs(): Promise<readonly TopicConfigEntry[]> {
    const { clock, syncIntervalMs } = this.#mirror.context
    if (this.#configs === undefined || clock.monotonic() > this.#configs.atMs + syncIntervalMs) {
      const { admin } = await this.#mirror.source()
      const entries = await admin.describeTopicConfigs(this.#at.link.topic)
      this.#configs = { entries, atMs: clock.monotonic() }
    }
    return this.#configs.entries
  }
}
