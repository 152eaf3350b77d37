/** This broker's outbound replication streams, one per leader broker. */
import { LinkLog } from '@naru/base'
import type { FollowerReplica } from './follower-replica.ts'
import { LeaderStream, type LeaderStreamOptions } from './leader-stream.ts'
import type { StreamProgress } from './link-probes.ts'

export type LeaderStreamsOptions = Omit<LeaderStreamOptions, 'leader' | 'nextId' | 'linkLog'>

export class LeaderStreams {
  readonly #options: Omit<LeaderStreamOptions, 'leader' | 'nextId'>
  readonly #streams = new Map<number, LeaderStream>()
  #lastId = 0
  #isStarted = false
  #isStopped = false

  constructor(options: LeaderStreamsOptions) {
    this.#options = { ...options, linkLog: new LinkLog('replication', options) }
  }

  /** Empty until the first registration, before which no stream connects. */
  get streams(): Iterable<StreamProgress> {
    return this.#isStarted ? this.#streams.values() : []
  }

  follow(replica: FollowerReplica): void {
    if (this.#isStopped) return
    const { leader } = replica.core
    let stream = this.#streams.get(leader)
    if (stream === undefined) {
      stream = new LeaderStream({ ...this.#options, leader, nextId: () => ++this.#lastId })
      this.#streams.set(leader, stream)
      if (this.#isStarted) stream.connect()
    }
    stream.add(replica)
  }

  unfollow(replica: FollowerReplica): void {
    const { leader } = replica.core
    const stream = this.#streams.get(leader)
    stream?.remove(replica)
    if (stream?.isEmpty !== true) return
    stream.stop()
    this.#streams.delete(leader)
  }

  /** Reconnects all streams with the new broker epoch after a registration. */
  restart(): void {
    this.#isStarted = true
    for (const stream of this.#streams.values()) stream.connect()
  }

  /**
   * Stops for good. Elections still arrive while the logs close, and an append from a new leader
   * would make the shutdown count as a crash.
   */
  stop(): void {
    this.#isStopped = true
    for (const stream of this.#streams.values()) stream.stop()
    this.#streams.clear()
  }
}
