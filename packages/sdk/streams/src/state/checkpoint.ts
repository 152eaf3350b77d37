/** What a store keeps about itself, in the same atomic write as its entries. */
import { toBuffer } from './binary.ts'
import type { ByteStore } from './byte-store.ts'
import { checkpointKey } from './key-layout.ts'
import type { PlannedStore } from './store-definition.ts'

export interface Checkpoint {
  readonly layout: string
  readonly segmentMs: number
  offsets: string[]
  segments: number[]
  /** By segment, a changelog offset at or before its first record. Absent means 0. */
  firstOffsets?: Record<number, string>
  /** The latest window start or session end. */
  maxTime: number
  /** The `retentionTime` of the last commit, if it was before `maxTime`. */
  heldTime?: number | undefined
  /** The `pendingWork` of the last commit. */
  pendingWork?: string | undefined
  pageCount: number
  sequence: number
}

export function readCheckpoint(bytes: ByteStore): Checkpoint | undefined {
  const stored = bytes.get(toBuffer(checkpointKey))
  return stored && JSON.parse(stored.toString())
}

/** The `offsets` of a store that is not open. */
export function checkpointedOffsets(bytes: ByteStore): bigint[] {
  return readCheckpoint(bytes)?.offsets.map(BigInt) ?? []
}

/** Stores with equal layouts can read each other's local data. */
export function layoutOf({ kind, keyIndex = true, timeIndex = true }: PlannedStore): string {
  return `v1 ${kind} keyIndex=${keyIndex} timeIndex=${timeIndex && kind !== 'keyValue'}`
}
