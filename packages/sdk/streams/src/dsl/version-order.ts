/**
 * Reports the updates that make the past of a computed table wrong (docs/internals/WATERMARKS.md).
 *
 * A join by event time looks up the version of a row that was valid at a given timestamp. The nodes
 * that compute such a table *emit versions*: every update, dated at the record that caused it. Some
 * cannot do that for input that is out of order. If a user moves from city A to B at time 20, and a
 * move to C at time 10 arrives afterward, the counts per city between 10 and 20 have already been
 * emitted. Such a record is processed, but reported as late with `versionSkipped`.
 */
import type { Serde } from '@naru/client'
import type { NodeContext } from '../processor/node-context.ts'
import type { Binary } from '../state/binary.ts'
import { binarySerde } from '../state/codec.ts'
import { stores } from '../state/store-definition.ts'
import type { TypedStore } from '../state/typed-store.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import type { GraphBuilder } from './graph-builder.ts'

/** The time of the latest update of the key with the entry `id`, or -1. */
export const latestTimeOf = (store: TypedStore, id: Binary) => store.get(id)?.timestamp ?? -1

/**
 * Stores the time of a key's latest update. A timestamp ahead of the wall clock is ignored, because
 * all following updates would seem out of order.
 */
export function advance(context: NodeContext, store: TypedStore, id: Binary, timestamp: number) {
  if (timestamp > latestTimeOf(store, id) && !context.task.futureLimit.isEarly(timestamp))
    store.put(id, '', timestamp)
}

/** Reports the current record, which is processed all the same. */
export function reportSkippedVersion(context: NodeContext, timestamp: number): void {
  context.task.lateRecords.add(context.name, timestamp, 'versionSkipped')
}

/**
 * Lets the operator `node` report each record that precedes an earlier one of its key. That takes
 * a store, so it happens only if the output of the node becomes versions.
 */
export function orderCheck(graph: GraphBuilder, node: string, keySerde: Serde<unknown>) {
  const options = { keySerde, valueSerde: binarySerde, keyIndex: false }
  const definition = stores.keyValue(`${node}-times`, options)
  graph.versionStores.set(node, definition)
  return (context: NodeContext): ((record: StreamRecord) => void) => {
    if (!context.emitsVersions) return () => {}
    const times = context.typedStore(definition.name)
    return ({ key, timestamp }) => {
      const id = times.idOf(key)
      if (timestamp < latestTimeOf(times, id)) reportSkippedVersion(context, timestamp)
      else advance(context, times, id, timestamp)
    }
  }
}
