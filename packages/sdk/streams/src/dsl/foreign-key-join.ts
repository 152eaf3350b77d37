/**
 * The join of two tables by a foreign key (KIP-213), whose rows are in different tasks.
 *
 * A left row subscribes to its foreign key, through a repartition topic. The task of the right row
 * *registers* the subscription and responds, and *publishes* each later change of its row. The left
 * task *resolves* the responses into results. Responses from different partitions can overtake each
 * other, so each carries a hash of the left row and is ignored if that row has changed since.
 * `emitsVersions` is set if another join looks up the result by event time (version-order.ts).
 */
import { hash } from 'node:crypto'
import type { NodeContext } from '../processor/node-context.ts'
import {
  type Binary,
  int32,
  pack,
  prefixEnd,
  readInt32,
  sized,
  successor,
  unpack,
} from '../state/binary.ts'
import { binarySerde, decodeNullable, encodeNullable } from '../state/codec.ts'
import { packHeaders, unpackHeaders } from '../state/schema-headers.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import {
  binaryStore,
  type Change,
  continuationOf,
  derive,
  type Operator,
  passThrough,
  type TableFlow,
  type TableView,
} from './graph-builder.ts'
import type { ForeignKeyJoined, Joiner, JoinType, ValueMapper } from './options.ts'
import { repartition } from './stateless.ts'
import { tableOf } from './tables.ts'
import { advance, latestTimeOf, reportSkippedVersion } from './version-order.ts'

/** Whether to add or remove a subscription. `AndEmit` asks for output even without a right row. */
const actions = { add: 'a', addAndEmit: 'A', remove: 'r', removeAndEmit: 'R' } as const

/** `replyTo` is the left row's 4-byte partition, followed by its hash. */
type Subscription = [action: string, primaryKey: Binary, replyTo: Binary]
type Response = [replyTo: Binary, rightRow: Binary | null, action: string | null]

/** A change of a right row, for the subscriptions with IDs from `from`. */
interface Publication<Headers = StreamRecord['headers']> {
  readonly prefix: Binary
  readonly row: Binary | null
  readonly timestamp: number
  readonly headers: Headers
  from: Binary
}

interface Join {
  readonly name: string
  readonly isLeftJoin: boolean
  readonly left: TableFlow
  readonly right: TableFlow
  readonly subscriptions: string
  /** The store of the left keys that have a result in an inner join. */
  readonly matched: string
}

/**
 * With `emitsVersions`, the store of subscriptions also keeps the time at which each foreign key
 * last changed its row or lost a subscriber. This is the key of that entry. No subscription has its
 * prefix.
 */
const timeKeyOf = (foreignKey: Binary) => sized(null) + foreignKey

function codecsOf(context: NodeContext, { name, left, right }: Join) {
  const [own, other] = [left.graph.serdes(left), left.graph.serdes(right)]
  const leftRows = context.codec(own.valueSerde, `${name}-subscription-repartition`, 'value')
  const partition = int32(context.task.options.partition)
  // Rows are hashed as they read back from a store: a serde need not preserve their bytes.
  const digest = (row: unknown) =>
    hash('sha256', leftRows.encode(leftRows.decode(leftRows.encode(row))), 'binary').slice(0, 16)
  return {
    primaryKeys: context.codec(own.keySerde, `${name}-response-repartition`, 'key'),
    foreignKeys: context.codec(other.keySerde, `${name}-subscription-repartition`, 'key'),
    rightRows: context.codec(other.valueSerde, `${name}-response-repartition`, 'value'),
    replyToOf: (row: unknown) => (row === null ? partition : partition + digest(row)),
  }
}

function subscribe<K, V>(
  join: Join,
  foreignKeyOf: ValueMapper<K, V, unknown>,
): Operator<K, Change<V>> {
  return (context) => {
    const { primaryKeys, foreignKeys, replyToOf } = codecsOf(context, join)
    return {
      process(record) {
        const { newValue, oldValue } = record.value
        if (newValue === null && oldValue === null) return
        const keyOf = (row: V | null) =>
          row === null ? null : (foreignKeyOf(row, record.key) ?? null)
        const [oldKey, newKey] = [keyOf(oldValue), keyOf(newValue)]
        const sender = [primaryKeys.encode(record.key), replyToOf(newValue)]
        const send = (key: unknown, action: string) =>
          context.emit(derive(record, key, pack([action, ...sender])))
        if (newKey === null && !join.isLeftJoin) {
          if (newValue !== null) context.countDropped('nullKey')
          if (oldKey !== null) send(oldKey, actions.removeAndEmit)
          return
        }
        const hasMoved =
          oldKey !== null && foreignKeys.encode(oldKey) !== encodeNullable(foreignKeys, newKey)
        if (hasMoved) send(oldKey, actions.remove)
        send(newKey, hasMoved || join.isLeftJoin ? actions.addAndEmit : actions.add)
      },
    }
  }
}

function register(join: Join, right: TableView): Operator<unknown, Binary> {
  return (context) => {
    const { foreignKeys, rightRows } = codecsOf(context, join)
    const store = context.typedStore<Binary, Binary>(join.subscriptions)
    const lookup = right.open(context)
    const { emitsVersions } = context
    return {
      process(record) {
        const [action, primaryKey, replyTo] = unpack<Subscription>(record.value)
        const isAdd = action === actions.add || action === actions.addAndEmit
        let changedAt = -1
        if (record.key !== null) {
          const foreignKey = foreignKeys.encode(record.key)
          store.put(
            store.idOf(sized(foreignKey) + primaryKey),
            isAdd ? replyTo : null,
            record.timestamp,
          )
          const timeId = store.idOf(timeKeyOf(foreignKey))
          if (emitsVersions && isAdd) changedAt = latestTimeOf(store, timeId)
          else if (emitsVersions) advance(context, store, timeId, record.timestamp)
        }
        if (action === actions.remove) return
        const row = record.key === null ? null : lookup(record.key)
        const data = isAdd && row !== null ? rightRows.encode(row.value) : null
        const timestamp = Math.max(record.timestamp, row?.timestamp ?? -1, changedAt)
        const response = pack([replyTo, data, action])
        context.emit(derive(record, primaryKey, response, timestamp))
        // The right row is newer than the left one, so the result between their timestamps is
        // unknown. Repeating the response at the earlier time makes a version store record that.
        if (emitsVersions && timestamp > record.timestamp)
          context.emit(derive(record, primaryKey, response))
      },
    }
  }
}

function publish(join: Join): Operator<unknown, Change> {
  return (context) => {
    const { foreignKeys, rightRows } = codecsOf(context, join)
    const store = context.typedStore<Binary, Binary>(join.subscriptions)
    const jobs = context.resumable<Publication, Publication<Binary[]>>(store, {
      *steps(publication, origin) {
        const { prefix, row, timestamp, headers, from } = publication
        for (const { id, data } of store.raw.scan(from, prefixEnd(prefix))) {
          const [key, value] = [id.slice(prefix.length), pack([data, row, null])]
          publication.from = successor(id)
          yield continuationOf(origin, () => context.emit({ key, value, timestamp, headers }))
        }
      },
      save: (cursor) => ({ ...cursor, headers: packHeaders(cursor.headers, null, null) }),
      load: (saved) => ({ ...saved, headers: unpackHeaders(saved.headers, null, null) }),
    })
    return {
      process({ key, value, timestamp, headers }) {
        const foreignKey = foreignKeys.encode(key)
        if (context.emitsVersions) {
          // An update that is out of order cannot reach the left rows that have unsubscribed since
          // its timestamp, so their earlier results may be wrong.
          const timeId = store.idOf(timeKeyOf(foreignKey))
          if (timestamp < latestTimeOf(store, timeId)) reportSkippedVersion(context, timestamp)
          else advance(context, store, timeId, timestamp)
        }
        const prefix = store.idOf(sized(foreignKey))
        const row = encodeNullable(rightRows, value.newValue)
        jobs.add({ prefix, row, timestamp, headers, from: prefix })
      },
    }
  }
}

function resolve<K, L, R>(
  join: Join,
  left: TableView,
  joiner: Joiner<K, L, R, unknown>,
  foreignKeyOf: ValueMapper<K, L, unknown>,
): Operator<Binary, Binary> {
  return (context) => {
    const { primaryKeys, rightRows, replyToOf } = codecsOf(context, join)
    const lookup = left.open(context)
    const matched = join.isLeftJoin ? undefined : context.typedStore<Binary, Binary>(join.matched)
    return {
      process(record) {
        const [replyTo, data, action] = unpack<Response>(record.value)
        const key = primaryKeys.decode(record.key) as K
        const { value: row = null, timestamp: changedAt = Infinity } = lookup(key) ?? {}
        if (replyTo !== replyToOf(row)) {
          if (context.emitsVersions && record.timestamp < changedAt)
            reportSkippedVersion(context, record.timestamp)
          // A stale response is normally followed by a current one. But in an inner join, a row
          // that is deleted or has no foreign key sends no further request, so this response must
          // delete its result.
          const isLast =
            action === actions.removeAndEmit &&
            (row === null || (foreignKeyOf(row as L, key) ?? null) === null)
          if (!isLast) return
        }
        const hasResult = row !== null && (data !== null || join.isLeftJoin)
        if (matched !== undefined) {
          // The response that should have deleted an earlier result may have been ignored as stale.
          // `matched` shows whether a response without a right row still has to emit a tombstone.
          const id = matched.idOf(record.key)
          const hadResult = matched.get(id) !== null
          if (hasResult !== hadResult) matched.put(id, hasResult ? '' : null, record.timestamp)
          else if (!hasResult && action === actions.add && !context.emitsVersions) return
        }
        const value = hasResult ? joiner(row as L, decodeNullable(rightRows, data) as R, key) : null
        context.emit(derive(record, key, value))
      },
    }
  }
}

export function joinOnForeignKey<K, L, R>(
  type: JoinType,
  left: TableFlow,
  right: TableFlow,
  joiner: Joiner<K, L, R, unknown>,
  options: ForeignKeyJoined<K, L, unknown, unknown>,
): TableFlow {
  const { graph } = left
  const name = graph.name('foreign-key-join', options)
  const store = binaryStore(`${name}-subscriptions`, options)
  const matched = { ...binaryStore(`${name}-matched`, options), keyIndex: false }
  const join = {
    name,
    isLeftJoin: type === 'left',
    left,
    right,
    subscriptions: store.name,
    matched: matched.name,
  }
  left.requestOldValues(true)
  right.requestOldValues(true)
  const [leftView, rightView] = [left.view(), right.view()]

  const subscriber = graph.add(
    `${name}-subscribe`,
    [left.node],
    subscribe(join, options.foreignKey),
  )
  const subscriptions = repartition(
    { graph, node: subscriber, keySerde: right.keySerde, valueSerde: binarySerde },
    `${name}-subscription`,
    { keepNullKeys: true },
  )
  const responders = [
    graph.add(`${name}-register`, [subscriptions.node], register(join, rightView), [
      store,
      ...rightView.stores,
    ]),
    graph.add(`${name}-publish`, [right.node], publish(join), [store]),
  ]
  const responder = graph.add(`${name}-respond`, responders, passThrough)
  const responses = repartition<Binary, Binary>(
    { graph, node: responder, keySerde: binarySerde, valueSerde: binarySerde },
    `${name}-response`,
    {
      keepNullKeys: true,
      partitioner: (_key, response) => readInt32(unpack<Response>(response)[0], 0),
    },
  )
  graph.topology.copartition(responders).copartition([left.node, responses.node])
  graph.topology.markResponses(responses.node)
  const node = graph.add(
    `${name}-resolve`,
    [responses.node],
    resolve(join, leftView, joiner, options.foreignKey),
    leftView.stores,
  )
  if (!join.isLeftJoin) graph.topology.connectStore(node, matched)
  return tableOf({ graph, node, keySerde: left.keySerde, valueSerde: undefined }, name, options)
}
