/** The replicated state machine. Calls are serialized in log order. */
export interface StateMachine {
  /** Applies the payload of one entry. */
  apply(payload: Buffer, index: bigint): void
  /** Serializes the state as of the entry at `index`. May span several event-loop ticks. */
  snapshot(index: bigint): Promise<Buffer>
  /**
   * Decodes a state produced by `snapshot`. May span several event-loop ticks, in which entries are
   * still applied. Nothing changes until the result is called, which restores the state at once.
   */
  prepareRestore(state: Buffer, index: bigint): Promise<() => void>
}
