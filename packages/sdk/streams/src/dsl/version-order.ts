/**
 * Finds the updates that a computed table cannot place among its versions
 * (docs/internals/WATERMARKS.md).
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

/** Notes an update of a key. One from a fast clock would make all that follow out of order. */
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
