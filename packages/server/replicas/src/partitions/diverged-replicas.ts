/** Reports followers whose leader lacks committed records, which takes their partitions offline. */
import { type Clock, sleep } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { isError, type NodeId } from '@naru/model'
import type { FollowerReplica } from '@naru/replication'

const maxReplicas = 2_000
const requestTimeoutMs = 5_000
const retryBackoffMs = 1_000

export interface DivergedReplicasOptions {
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'submit' | 'membership'>
  readonly clock: Clock
}

export class DivergedReplicas {
  readonly #options: DivergedReplicasOptions
  readonly #pending = new Set<FollowerReplica>()
  #isBusy = false

  constructor(options: DivergedReplicasOptions) {
    this.#options = options
  }

  /** Reports `follower` until the controller has responded. */
  add(follower: FollowerReplica): void {
    this.#pending.add(follower)
    if (!this.#isBusy) void this.#reportAll()
  }

  stop(): void {
    this.#pending.clear()
  }

  async #reportAll(): Promise<void> {
    this.#isBusy = true
    while (this.#pending.size > 0) {
      const batch = [...this.#pending].slice(0, maxReplicas)
      if (await this.#report(batch)) for (const follower of batch) this.#pending.delete(follower)
      else await sleep(this.#options.clock, retryBackoffMs)
    }
    this.#isBusy = false
  }

  async #report(followers: readonly FollowerReplica[]): Promise<boolean> {
    const { nodeId, metadata } = this.#options
    const { brokerEpoch } = metadata.membership
    if (brokerEpoch === undefined) return false
    const replicas = followers.map(({ topicId, partition, core: { leaderEpoch } }) => ({
      topicId,
      partition,
      leaderEpoch,
    }))
    const report = { type: 'reportDivergedReplicas', nodeId, brokerEpoch, replicas } as const
    return !isError(await metadata.submit(report, requestTimeoutMs))
  }
}
