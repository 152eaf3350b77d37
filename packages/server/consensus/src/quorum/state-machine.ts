/** The replicated state machine. Calls are serialized in log order. */
export interface StateMachine {
  /** Applies the payload of one entry. */
  apply(payload: Buffer, index: bigint): void
  /** Serializes the state as of the entry at `index`. May span several event-loop ticks. */
  snapshot(index: bigint): Promise<Buffer>
  /** Restores a state produced by `snapshot`. */
  restore(state: Buffer, index: bigint): void
}
