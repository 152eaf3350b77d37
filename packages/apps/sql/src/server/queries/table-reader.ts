import type { DistributedStore, StoreEntry } from '@naru/streams'
import type { Key } from '../../formats/row-serde.ts'
import type { Materialization } from '../../topology/queries.ts'
import type { Row } from '../../types/value.ts'
import type { RunningQuery } from '../cluster/hosted-queries.ts'

/** The rows that a query reads: all keys, unless `keys` or `range` is set. Bounds are inclusive. */
export interface AccessPath {
  readonly keys?: readonly Row[]
  readonly range?: { readonly from: Row | undefined; readonly to: Row | undefined }
  /** Set for a windowed table. */
  readonly windows: { readonly from: number; readonly to: number } | undefined
}

type Store = DistributedStore<Row, Row>

/** Reads entries of a table's store, from whichever servers own their partitions. */
export async function* readTable(
  { streams, materialization }: RunningQuery,
  { keys, range, windows }: AccessPath,
): AsyncGenerator<StoreEntry<Key, Row>> {
  const { store: name, isRoutable, isSorted } = materialization as Materialization
  if (keys === undefined) {
    const store: Store = streams.store(name)
    const { from, to } = (isSorted && range) || {}
    return yield* windows ? store.fetchAll(windows.from, windows.to) : store.range(from, to)
  }
  let partition = 0
  let partitionCount = 1
  const everyPartition = (_key: Row, count: number) => {
    partitionCount = count
    return partition
  }
  const store: Store = streams.store(name, isRoutable ? {} : { partitioner: everyPartition })
  for (const key of keys) {
    for (partition = 0; partition < partitionCount; partition++) {
      if (windows !== undefined) yield* store.fetch(key, windows.from, windows.to)
      const entry = windows === undefined ? await store.getEntry(key) : null
      if (entry !== null) yield entry
    }
  }
}
