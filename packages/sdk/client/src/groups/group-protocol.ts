/** The application's side of the classic group protocol. The coordinator sees only bytes. */

type Awaitable<T> = T | Promise<T>

/** A member of a generation, as the group's leader sees it. */
export interface JoinedMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** The member's metadata for the selected protocol. */
  readonly metadata: Buffer
}

/** The result of a rebalance. Each rebalance starts a generation with a higher id. */
export interface Generation {
  readonly generationId: number
  /** The id of this member. */
  readonly memberId: string
  readonly leaderId: string
  /** The protocol that the coordinator selected among those that all members support. */
  readonly protocolName: string
}

/** A generation with all its members, which only the group's leader receives. */
export interface JoinedGroup extends Generation {
  readonly members: readonly JoinedMember[]
}

/** A generation, with the assignment of this member. */
export interface AssignedGeneration extends Generation {
  /** Empty if the leader assigned nothing to this member. */
  readonly assignment: Buffer
}

/**
 * Callbacks run one at a time, and heartbeats continue while they run. An error ends the
 * membership, except that a retriable `NaruError` from `protocols` or `assign` repeats the join.
 */
export interface GroupProtocol {
  /** For example `consumer` or `connect`. All members of a group must have the same type. */
  readonly protocolType: string
  /** Returns the supported protocols, in order of preference. Called before every join. */
  protocols(): Awaitable<readonly { readonly name: string; readonly metadata: Buffer }[]>
  /** Called on the leader. Returns the assignments by member id. */
  assign(group: JoinedGroup): Awaitable<ReadonlyMap<string, Buffer>>
  /** Replaces `assign` when a static leader rejoins and the assignment is kept (KIP-814). */
  onAssignmentSkipped?(group: JoinedGroup): Awaitable<void>
  /** Called once per generation. */
  onAssigned(generation: AssignedGeneration): Awaitable<void>
  /**
   * Called before the member rejoins or leaves. This is the time to commit: no other member owns
   * its resources yet. A cooperative protocol keeps them during a `rebalance`.
   */
  onRevoked?(reason: 'rebalance' | 'leave'): Awaitable<void>
  /**
   * Called when the member was fenced, has failed, or could not heartbeat for a session timeout.
   * Other members may already own its resources.
   */
  onLost?(): Awaitable<void>
  /**
   * Polled before each join and heartbeat. If it returns a promise, the member loses its assignment
   * and stays out of the group until the promise resolves, as for `max.poll.interval.ms`.
   */
  stalledUntil?(): Promise<void> | undefined
}
