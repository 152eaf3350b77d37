import {
  type CheckpointContents,
  type CheckpointFormat,
  indexChecksum,
  inUse,
  type StoredState,
} from './checkpoint-format.ts'
import { ChecksumTree, type StoredValues } from './checksum-tree.ts'
import type { MergedState } from './state-changes.ts'
import type { StoreChange } from './state-store.ts'

/** The result of a verified read. */
export interface StoredId {
  readonly id: string
  readonly values: StoredValues
  /** Undefined if the id is unknown. */
  readonly state: StoredState | undefined
}

/**
 * Collects one atomic write of a coordinator's checkpoint. When the state of an id (a group or a
 * transactional id) changes, its index entry and the checksums over all entries must change with
 * it. See `checkpoint-format.ts` for the entries.
 */
export class CheckpointWrite {
  readonly #format: CheckpointFormat
  readonly #tree: ChecksumTree
  readonly #writes: StoreChange[] = []
  #indexSum: number
  #inUseSum: number

  /** `contents` is undefined for the first write. */
  constructor(format: CheckpointFormat, contents: CheckpointContents | undefined) {
    this.#format = format
    this.#tree = new ChecksumTree(contents?.root)
    this.#indexSum = contents?.indexSum ?? 0
    this.#inUseSum = contents?.inUseSum ?? 0
  }

  /** Replaces the state of an id, at most once. An undefined `merged` deletes it. */
  replace({ id, values, state }: StoredId, merged: MergedState | undefined): void {
    if (state === undefined && merged === undefined) return
    const format = this.#format
    if (state !== undefined) {
      this.#writes.push([format.indexKey(state.idleSinceMs, id), undefined])
      this.#addToSums(id, state, -1)
    }
    if (merged !== undefined) {
      this.#writes.push(format.putSummary(id, merged.idleSinceMs, merged.summary))
      this.#addToSums(id, merged, 1)
    }
    const write = merged ? format.putState(id, merged) : format.deleteState(id)
    this.#writes.push(write)
    this.#tree.replace(values, write[1])
  }

  /** Returns all writes except that of the position, which must include `contents`. */
  finish(): { writes: StoreChange[]; contents: CheckpointContents } {
    const { writes, root } = this.#tree.finish(this.#format)
    const contents = { indexSum: this.#indexSum, inUseSum: this.#inUseSum, root }
    return { writes: this.#writes.concat(writes), contents }
  }

  #addToSums(id: string, { idleSinceMs }: StoredState, sign: 1 | -1): void {
    const change = sign * indexChecksum(this.#format.indexKey(idleSinceMs, id))
    this.#indexSum = (this.#indexSum + change) | 0
    if (idleSinceMs === inUse) this.#inUseSum = (this.#inUseSum + change) | 0
  }
}
