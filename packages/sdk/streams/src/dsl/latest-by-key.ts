/**
 * Brings the upserts of an input topic to the tasks of their keys. One key can be in several
 * partitions, if producers differ in their partitioners or partitions were added. Offsets cannot
 * order the updates of such a key, so the latest Kafka timestamp wins.
 */
import { type Binary, int32, readInt32 } from '../state/binary.ts'
import { binarySerde } from '../state/codec.ts'
import { stores } from '../state/store-definition.ts'
import { type Flow, type Operator, type StreamFlow, storageOf } from './graph-builder.ts'
import type { Materialized } from './options.ts'
import { repartition } from './stateless.ts'

/** Has the partition of the input record, and then its timestamp as a double. */
const headerKey = 'naru.upsert'

/**
 * Adds the input's partition and Kafka timestamp as a header. An extracted event time would not do:
 * it need not grow with the updates of a row, and a tombstone has no value to extract it from.
 */
const addOrigin: Operator = (context) => ({
  process(record) {
    const step = context.task.runner.current
    const value = Buffer.allocUnsafe(12)
    value.writeInt32BE(step?.position?.partition ?? 0)
    value.writeDoubleBE(Number(step?.payload?.().timestamp ?? record.timestamp), 4)
    context.emit({ ...record, headers: [...record.headers, { key: headerKey, value }] })
  },
})

/**
 * For each key, the store keeps its latest timestamp and the partition that had it, the *leader*.
 * An older record from another partition is dropped. The higher partition wins a tie.
 */
const dropSuperseded =
  (name: string): Operator =>
  (context) => {
    const leaders = context.typedStore(name)
    return {
      process(record) {
        const at = record.headers.findLastIndex(({ key }) => key === headerKey)
        const origin = record.headers[at]?.value
        // An earlier release has repartitioned the record.
        if (!origin) return context.emit(record)
        const [partition, timestamp] = [origin.readInt32BE(0), origin.readDoubleBE(4)]
        const id = leaders.idOf(record.key)
        const leader = leaders.get(id)
        const leading = leader ? readInt32(leader.value as Binary, 0) : -1
        const lead = timestamp - (leader?.timestamp ?? -Infinity) || partition - leading
        if (lead < 0 && partition !== leading) return
        if (lead > 0) leaders.put(id, int32(partition), Math.max(0, timestamp))
        context.emit({ ...record, headers: record.headers.toSpliced(at, 1) })
      },
    }
  }

/**
 * Repartitions `upserts`, and drops those that a later record of their key in another partition has
 * overtaken. Within a partition, the offset decides. The last upsert of a key is thus the same in
 * any order of arrival. A deleted key keeps its entry, or an older record would bring it back.
 */
export function latestByKey(upserts: Flow, name: string, options: Materialized): StreamFlow {
  const { graph } = upserts
  const node = graph.add(`${name}-origin`, [upserts.node], addOrigin)
  const serdes = graph.serdes(options, upserts)
  const moved = repartition({ ...serdes, graph, node }, name, { hasPriority: true })
  const store = stores.keyValue(`${name}-latest`, {
    ...storageOf(options),
    keySerde: serdes.keySerde,
    valueSerde: binarySerde,
    keyIndex: false,
  })
  graph.upsertNodes.add(store.name)
  return {
    ...moved,
    node: graph.add(store.name, [moved.node], dropSuperseded(store.name), [store]),
  }
}
