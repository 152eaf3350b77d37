/** The global record of a partition's committed batches, which no single broker has. */
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { Batch, ModelLog } from './model-log.ts'

export class PartitionOracle {
  /** Batches that were below any high watermark, and thus visible to clients. */
  readonly #committed: Batch[] = []
  /** The epoch of the last unclean election. Reports from earlier epochs are ignored. */
  #uncleanElectionEpoch = -1

  get last(): Batch | undefined {
    return this.#committed.at(-1)
  }

  get endOffset(): bigint {
    return this.last?.nextOffset ?? 0n
  }

  /** Records a leader's new high watermark. All batches below it count as acknowledged. */
  recordCommit(leaderEpoch: number, log: ModelLog, highWatermark: bigint): void {
    if (leaderEpoch < this.#uncleanElectionEpoch) return
    const lastBatch = lastBatchBefore(log, highWatermark)
    if (lastBatch === undefined) return
    const existing = this.last
    const added: Batch[] = []
    let batch: Batch | undefined = lastBatch
    while (batch !== undefined && batch.index >= this.#committed.length) {
      added.push(batch)
      batch = batch.previous
    }
    checkInvariant(
      added.length === 0 || batch === existing,
      'acknowledged batches never change',
      () =>
        `got batch ${batch?.baseOffset}/${batch?.epoch}, expected ${existing?.baseOffset}/${existing?.epoch}`,
    )
    this.#committed.push(...added.reverse())
    this.#checkCommitted(lastBatch)
  }

  /** Checks a follower's new high watermark. Consumers can read all batches below it. */
  checkFollower(leaderEpoch: number, log: ModelLog, highWatermark: bigint): void {
    if (leaderEpoch < this.#uncleanElectionEpoch) return
    // A former leader may have returned with a higher watermark than the unclean leader.
    if (this.#uncleanElectionEpoch >= 0) this.recordCommit(leaderEpoch, log, highWatermark)
    const lastBatch = lastBatchBefore(log, highWatermark)
    if (lastBatch !== undefined) this.#checkCommitted(lastBatch)
  }

  isContainedIn(log: ModelLog): boolean {
    return log.contains(this.last)
  }

  /** Drops the acknowledged batches that an uncleanly elected leader is missing. */
  recordUncleanElection(leaderEpoch: number, log: ModelLog): void {
    this.#uncleanElectionEpoch = leaderEpoch
    const isRetained = (batch: Batch | undefined) =>
      log.contains(batch) && (batch?.nextOffset ?? 0n) <= log.flushedOffset
    while (this.#committed.length > 0 && !isRetained(this.last)) this.#committed.pop()
  }

  #checkCommitted(lastBatch: Batch): void {
    const existing = this.#committed[lastBatch.index]
    checkInvariant(
      existing === lastBatch,
      'readable batches never change',
      () =>
        `got batch ${lastBatch.baseOffset}/${lastBatch.epoch}, acknowledged ${existing?.baseOffset}/${existing?.epoch}`,
    )
  }
}

function lastBatchBefore(log: ModelLog, offset: bigint): Batch | undefined {
  const lastBatch = log.endingAt(offset)
  checkInvariant(
    offset === 0n || lastBatch !== undefined,
    'high watermark is at a batch boundary',
    () => String(offset),
  )
  return lastBatch
}
