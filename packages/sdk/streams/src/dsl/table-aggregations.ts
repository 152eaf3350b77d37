/**
 * `KTable.groupBy` and its aggregates. When a row changes, its old value is subtracted from its old
 * group, and its new value is added to its new group. Both travel through a repartition topic to
 * the tasks of those groups.
 */
import type { NodeContext } from '../processor/node-context.ts'
import { type Binary, pack, unpack } from '../state/binary.ts'
import { binarySerde, type Codec } from '../state/codec.ts'
import { type Aggregation, aggregateStoreOf } from './aggregations.ts'
import { type Change, derive, type Operator, type TableFlow } from './graph-builder.ts'
import type { Grouped, KeyValueMapper, Materialized, Pair } from './options.ts'
import { repartition } from './stateless.ts'
import { TableWriter } from './table-writer.ts'
import { emissionOf, storedTable } from './tables.ts'
import { orderCheck } from './version-order.ts'

export type TableGrouping = (aggregation: Aggregation, options?: Materialized) => TableFlow
type Selector<K, V> = KeyValueMapper<K, V, Pair<unknown, unknown>>
type Codecs = (context: NodeContext) => { keys: Codec<unknown>; values: Codec<unknown> }

/** Emits `[added, removed]` per group: in one record if the row stays in its group (KIP-904). */
function regroup<K, V>(
  selector: Selector<K, V>,
  codecs: Codecs,
  openCheck: ReturnType<typeof orderCheck> | undefined,
): Operator<K, Change<V>> {
  return (context) => {
    const checkOrder = openCheck?.(context)
    const { keys, values } = codecs(context)
    const select = (rowKey: K, row: V | null) => {
      const [key = null, value = null] = row === null ? [] : selector(rowKey, row)
      if (key === null || value === null) return undefined
      return { key, id: keys.encode(key), data: values.encode(value) }
    }
    return {
      process(record) {
        // An update that is out of order would change the past of every group that the row has been
        // in since. Those groups are unknown here, so the update is reported (version-order.ts).
        checkOrder?.(record)
        const added = select(record.key, record.value.newValue)
        const removed = select(record.key, record.value.oldValue)
        if (added === undefined && record.value.newValue !== null) context.countDropped('nullKey')
        if (added !== undefined && added.id === removed?.id) {
          context.emit(derive(record, added.key, pack([added.data, removed.data])))
          return
        }
        if (removed) context.emit(derive(record, removed.key, pack([null, removed.data])))
        if (added) context.emit(derive(record, added.key, pack([added.data, null])))
      },
    }
  }
}

export function groupTable<K, V>(
  table: TableFlow,
  selector: Selector<K, V>,
  grouped: Grouped<unknown, unknown> = {},
): TableGrouping {
  const { graph } = table
  const { keySerde, valueSerde } = graph.serdes(grouped)
  const shuffle = (name: string) => {
    table.requestOldValues(true)
    const codecs: Codecs = (context) => ({
      keys: context.codec(keySerde, `${name}-repartition`, 'key'),
      values: context.codec(valueSerde, `${name}-repartition`, 'value'),
    })
    const node = `${name}-select`
    // A windowed table needs no order check: the timestamps of a window's updates never fall, and
    // the windowed aggregate itself reports records that are out of order.
    const isWindowed = table.closeDelayMs !== undefined
    const check = isWindowed ? undefined : orderCheck(graph, node, graph.serdes(table).keySerde)
    graph.add(node, [table.node], regroup(selector, codecs, check))
    const changes = { graph, node, keySerde, valueSerde: binarySerde }
    return { codecs, input: repartition(changes, name, { keepNullKeys: true }) }
  }
  let shuffled: ReturnType<typeof shuffle> | undefined

  return (fold, options = {}) => {
    const name = graph.name(`table-${fold.kind}`, { name: options.name ?? options.store })
    shuffled ??= shuffle(grouped.name ?? options.store ?? name)
    const { input, codecs } = shuffled
    const store = aggregateStoreOf({ ...input, valueSerde }, name, fold, options)
    const emission = emissionOf(options)
    const operator: Operator<unknown, Binary> = (context) => {
      const writer = new TableWriter(context, store.name, emission)
      const { values } = codecs(context)
      return {
        process(record) {
          // The upstream table has stored this update, and will later subtract its value. Skipping
          // a failure here would make the aggregate subtract a value that it never added.
          context.task.runner.forbidSkipping()
          const [added, removed] = unpack<[Binary | null, Binary | null]>(record.value)
          const id = writer.store.idOf(record.key)
          const row = writer.store.get(id)
          let aggregate = row?.value
          if (removed !== null && row !== null) {
            aggregate = fold.subtract?.(record.key, values.decode(removed), aggregate)
          }
          if (added !== null) {
            aggregate = fold.add(record.key, values.decode(added), aggregate ?? fold.initial())
          }
          writer.put(id, record, aggregate, writer.aggregateTime(record, row?.timestamp))
        },
      }
    }
    return storedTable(input, graph.add(name, [input.node], operator, [store]), store, emission)
  }
}
