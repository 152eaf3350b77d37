import { assert, firstIndexWhere } from '@naru/base'
import type { Range } from './range.ts'

/**
 * The unfinished offsets of one key, from index `start` on. Advancing `start` avoids `shift`, which
 * would move all elements of a large array.
 */
interface Backlog {
  readonly offsets: bigint[]
  start: number
}

/**
 * Implements `naru.share.ordering=key`, under which a record is delivered only after all earlier
 * records with its key are finished. Keeps the unfinished offsets for each hash of a key.
 */
export class KeyOrder {
  /** All unfinished records below this offset have been added. Later ones could have any key. */
  endOffset = 0n
  readonly #byKey = new Map<number, bigint | Backlog>()

  /** Ranges must be added in offset order, once their keys are known. */
  add({ firstOffset, lastOffset, keyHash }: Range): void {
    this.endOffset = lastOffset + 1n
    assert(keyHash !== undefined, () => `The key of offset ${firstOffset} must be known`)
    if (keyHash === null) return
    const earlier = this.#byKey.get(keyHash)
    if (earlier === undefined) this.#byKey.set(keyHash, firstOffset)
    else if (typeof earlier === 'object') earlier.offsets.push(firstOffset)
    else this.#byKey.set(keyHash, { offsets: [earlier, firstOffset], start: 0 })
  }

  /** Whether no earlier record with the range's key is unfinished. */
  isFirst({ firstOffset, keyHash }: Range): boolean {
    if (firstOffset >= this.endOffset) return false
    if (typeof keyHash !== 'number') return true
    const entry = this.#byKey.get(keyHash)
    return (typeof entry === 'object' ? entry.offsets[entry.start] : entry) === firstOffset
  }

  /** Removes a finished range. Returns the offset of the record that has waited only for it. */
  remove({ firstOffset, keyHash }: Range): bigint | undefined {
    if (typeof keyHash !== 'number' || firstOffset >= this.endOffset) return undefined
    const entry = this.#byKey.get(keyHash)
    if (typeof entry !== 'object' || entry.start === entry.offsets.length - 1) {
      this.#byKey.delete(keyHash)
      return undefined
    }
    const { offsets } = entry
    if (offsets[entry.start] !== firstOffset) {
      const reaches = (index: number) => (offsets[index] as bigint) >= firstOffset
      offsets.splice(firstIndexWhere(offsets.length, reaches), 1)
      return undefined
    }
    if (++entry.start > offsets.length / 2) {
      offsets.splice(0, entry.start)
      entry.start = 0
    }
    return offsets[entry.start]
  }
}
