/** Reads the runs of shared objects straight from the store, without the code of a fold. */
import type { SimulatedObjectStore } from '@naru/fakes'
import {
  type Manifest,
  parseSharedKey,
  prefixOf,
  type Run,
  sharedIndexCodec,
  sharedRoot,
} from '@naru/remote-log'

export interface SharedRun extends Run {
  /** The prefix of the partition's manifest. */
  readonly prefix: string
  readonly ownerEpoch: number
  readonly batches: Buffer
}

const decoded = new WeakMap<Buffer, readonly SharedRun[]>()

/** Empty unless the object is a shared one. */
export function runsIn(key: string, bytes: Buffer | undefined): readonly SharedRun[] {
  const object = parseSharedKey(key)
  if (object === undefined || bytes === undefined) return []
  const { ownerEpoch, indexBytes } = object
  const runs =
    decoded.get(bytes) ??
    sharedIndexCodec.decode(bytes.subarray(0, indexBytes)).runs.map((run) => ({
      ...run,
      ownerEpoch,
      prefix: prefixOf(run),
      batches: bytes.subarray(indexBytes + run.position).subarray(0, run.sizeBytes),
    }))
  decoded.set(bytes, runs)
  return runs
}

/** The runs that a restore must add to `manifest`, ascending. They may overlap. */
export function runsAfter(
  store: SimulatedObjectStore,
  prefix: string,
  { ownerEpoch, minRunEpoch, endOffset }: Manifest,
): SharedRun[] {
  const runs = store
    .keys(sharedRoot)
    .flatMap((key) => runsIn(key, store.read(key)))
    .filter((run) => run.prefix === prefix && run.ownerEpoch === ownerEpoch)
    .filter((run) => run.leaderEpoch >= minRunEpoch)
    .sort((a, b) => Number(a.baseOffset - b.baseOffset))
  let reached = endOffset
  return runs.filter((run) => {
    if (run.baseOffset > reached || run.endOffset <= reached) return false
    reached = run.endOffset
    return true
  })
}

/** The end of the records of a partition, in its segments and in shared objects. */
export function storedEndOffset(store: SimulatedObjectStore, prefix: string, manifest: Manifest) {
  return (runsAfter(store, prefix, manifest).at(-1) ?? manifest).endOffset
}
