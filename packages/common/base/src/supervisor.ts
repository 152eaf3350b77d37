/**
 * With `naru start --shards`, a supervisor runs several shards on one host. They share one HTTP
 * port, so the shard that gets a request *gathers* reports from all shards in order to respond for
 * the host. This is the interface between the two sides.
 */

/** A shard as the supervisor found it. */
export interface ShardStatus<Report = unknown> {
  readonly restarts: number
  /** `down` lasts from an exit until the next process has attached. */
  readonly state: 'up' | 'down' | 'unresponsive'
  /** Set if the shard is up. */
  readonly report?: Report | undefined
}

/** What a shard does for its supervisor. */
export interface AttachedShard {
  /**
   * Resolves with this shard's part of a `gather`, which must survive JSON encoding, or with
   * undefined after a failure.
   */
  report(kind: string): Promise<unknown>
  /** Serves a connection to the host's HTTP port. `socket` is a Node `net.Socket`. */
  accept(socket: object): void
}

export interface Supervisor {
  /** Called once the shard has validated and locked its directories. */
  attach(shard: AttachedShard): void
  /** Requests a report from every shard, including this one. The result is indexed by shard id. */
  gather(kind: string): Promise<readonly ShardStatus[]>
}
