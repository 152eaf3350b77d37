/** Serves inbound replication streams from follower brokers. */
import type { Clock, Logger, MessageStream } from '@naru/base'
import type { FollowerLinks } from '@naru/partition'
import type { PartitionId } from './deferred-subscriptions.ts'
import type { StreamProgress } from './link-probes.ts'
import { type BrokerIdentity, type LeaderLookup, ServingStream } from './serving-stream.ts'
import type { Throttle } from './throttle.ts'

export interface ReplicationServerOptions {
  readonly clock: Clock
  readonly logger: Logger
  readonly self: () => BrokerIdentity
  readonly replicas: LeaderLookup
  /** The leader replication quota, shared across all streams. */
  readonly throttle: Throttle
  readonly links: FollowerLinks
}

export class ReplicationServer {
  readonly #options: ReplicationServerOptions
  readonly #streams = new Set<ServingStream>()
  /** The partitions whose deferred subscriptions are retried at the end of the tick. */
  readonly #changed: PartitionId[] = []

  constructor(options: ReplicationServerOptions) {
    this.#options = options
  }

  get streams(): Iterable<StreamProgress> {
    return this.#streams
  }

  accept(stream: MessageStream): void {
    const { clock, logger, self, replicas, throttle, links } = this.#options
    const serving: ServingStream = new ServingStream({
      stream,
      clock,
      self,
      replicas,
      throttle,
      links,
      onHandshake: (current) => this.#replaceEarlier(current),
      onClosed: (closed) => this.#streams.delete(closed),
      onViolation: (reason) => logger.error('replication-violation', { reason }),
    })
    this.#streams.add(serving)
  }

  /** Called when this broker becomes the leader of a partition, or its replicas change. */
  onLeadershipChange(partition: PartitionId): void {
    this.#changed.push(partition)
    if (this.#changed.length > 1) return
    this.#options.clock.setImmediate(() => {
      const changed = this.#changed.splice(0)
      for (const stream of this.#streams) stream.retryDeferred(changed)
    })
  }

  stop(): void {
    for (const stream of [...this.#streams]) stream.reset()
  }

  /** Closes an earlier stream of the same broker and purpose. */
  #replaceEarlier(current: ServingStream): void {
    for (const stream of [...this.#streams]) {
      const isSame = stream.nodeId === current.nodeId && stream.proberId === current.proberId
      if (stream !== current && isSame) stream.reset()
    }
  }
}
