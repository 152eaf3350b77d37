/**
 * Checks `naru.share.max.records.per.second`. A group may exceed it by one reservation, which is
 * 100 ms of the rate, and by one more for each partition.
 */
import { shareGroupStateTopic } from '@naru/model'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { ShareOptions } from './share-options.ts'

/** For this long after an election, a deposed leader or coordinator may add a burst of its own. */
const overlapMs = 2_000

export class RateOracle {
  readonly #cluster: ReplicationCluster
  readonly #options: ShareOptions
  /** Since the last election. */
  #fetches: { readonly sentMs: number; readonly count: number }[] = []
  #election = { epochs: '', seenMs: 0 }

  constructor(cluster: ReplicationCluster, options: ShareOptions) {
    this.#cluster = cluster
    this.#options = options
  }

  onFetched(sentMs: number, count: number): void {
    const { groupId, recordsPerSecond, partitionCount } = this.#options
    if (recordsPerSecond === 0 || count === 0) return
    const nowMs = this.#cluster.clock.monotonic()
    this.#followElections(nowMs)
    if (sentMs < this.#election.seenMs) return
    this.#fetches.push({ sentMs, count })
    const burst = ((partitionCount + 1) * recordsPerSecond) / 10
    let fromMs = sentMs
    let total = 0
    for (const fetch of this.#fetches.toReversed()) {
      fromMs = Math.min(fromMs, fetch.sentMs)
      total += fetch.count
      const bursts = fromMs < this.#election.seenMs + overlapMs ? 2 : 1
      const limit = (recordsPerSecond * (nowMs - fromMs)) / 1_000 + bursts * burst
      checkInvariant(
        total <= limit,
        'a group keeps to its rate limit',
        () => `${groupId} received ${total} from ${fromMs} to ${nowMs}, expected <= ${limit}`,
      )
    }
  }

  #followElections(nowMs: number): void {
    const { topics } = this.#cluster.committedMetadata.image
    const epochs = [fixedTopic.name, shareGroupStateTopic]
      .flatMap((name) => topics.get(name)?.partitions.map(({ leaderEpoch }) => leaderEpoch))
      .join()
    if (epochs === this.#election.epochs) return
    this.#election = { epochs, seenMs: nowMs }
    this.#fetches = []
  }
}
