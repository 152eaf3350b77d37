import type { ReplicaKey } from '../entry.ts'
import type { Message } from '../messages.ts'
import type { Role } from '../ready.ts'

/** The next role, or undefined to keep the current one. */
export type Transition =
  | undefined
  /** Stays in the current term. `leader` is undefined if unknown. */
  | { readonly to: 'follower'; readonly leader: ReplicaKey | undefined }
  /** A leadership transfer skips the pre-vote. */
  | { readonly to: 'candidate'; readonly isTransfer: boolean }
  | { readonly to: 'leader'; readonly restoredElectors: ReadonlyMap<ReplicaKey, number> }

/** Role-specific behavior. Receives only messages of the current term, excluding vote requests. */
export interface RoleBehavior {
  readonly role: Role
  readonly leader: ReplicaKey | undefined
  /** When to call `tick`, on the caller's clock. */
  readonly deadlineMs: number
  /** There is a live leader, so the replica grants no pre-votes. */
  readonly hasLiveLeader: boolean
  step(message: Message): Transition
  tick(): Transition
  /** Called when a write becomes durable. */
  persisted(): Transition
  /** Enqueues batched messages. Called before each `Ready` is built. */
  emit(): void
  /** Called before a transition to another role. */
  end(): void
}
