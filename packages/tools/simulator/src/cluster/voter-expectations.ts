/** Predicts from the operator's requests which nodes must have a vote once the faults stop. */
import { checkInvariant } from '../raft/raft-oracle.ts'

export class VoterExpectations {
  /** Nodes that the operator has tried to remove or unregister, with any outcome. */
  readonly #dismissed = new Set<number>()
  /** Nodes whose removal was acknowledged. */
  readonly #removed = new Set<number>()
  /** Nodes that the operator has tried to add, with any outcome. */
  readonly #added = new Set<number>()

  onRequest(kind: 'add' | 'remove' | 'unregister', nodeId: number): void {
    if (kind === 'add') this.#added.add(nodeId)
    else this.#dismissed.add(nodeId)
  }

  onRemoved(nodeId: number): void {
    this.#removed.add(nodeId)
  }

  /** The initial voters have the ids 1 to `initialCount`. */
  check(voters: readonly string[], initialCount: number): void {
    const ids = voters.map((voter) => Number(voter.split('/')[0]))
    for (let id = 1; id <= initialCount; id++) {
      const isKept = ids.includes(id) || this.#dismissed.has(id)
      checkInvariant(isKept, 'only an operator takes a vote away', () => `${id} in ${voters}`)
    }
    for (const id of this.#removed) {
      const isRemoved = !ids.includes(id) || this.#added.has(id)
      checkInvariant(isRemoved, 'a removal is never undone', () => `${id} in ${voters}`)
    }
  }
}
