/**
 * `KTable.suppress`: buffers the latest change of each key, and releases it when its window closes
 * or its time limit has passed. Any number of keys can be due at once, so a release runs as a job
 * (processor/pending-work.ts).
 */
import { checkInteger, TopologyError } from '../errors.ts'
import type { NodeContext } from '../processor/node-context.ts'
import type { Step } from '../processor/step-runner.ts'
import { type Binary, int64, pack, prefixEnd, readInt64, unpack } from '../state/binary.ts'
import { type Codec, decodeNullable, encodeNullable } from '../state/codec.ts'
import { packHeaders, unpackHeaders } from '../state/schema-headers.ts'
import type { TypedStore } from '../state/typed-store.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import type { Windowed } from '../windowed.ts'
import {
  binaryStore,
  type Change,
  type Lookup,
  type Operator,
  releaseStep,
  type TableFlow,
  type TableView,
} from './graph-builder.ts'
import type { Suppressed } from './options.ts'

type Row = [newData: Binary | null, oldData: Binary | null, ...headers: Binary[]]

/**
 * The buffered changes. They are in a store, so they may exceed memory. Each has two entries: `r` +
 * key holds the `Row`, and `t` + time + key orders the rows for release.
 */
class SuppressionBuffer {
  /** Whether a downstream operator retracts old values, so that no release may be skipped. */
  isRetracted = false
  readonly #context: NodeContext
  readonly #store: TypedStore<Binary, Binary>
  readonly #keys: Codec<unknown>
  readonly #values: Codec<unknown>
  /** The number of buffered keys, which is exact only after `measure`. */
  #size = 0

  constructor(context: NodeContext, name: string, table: TableFlow) {
    const { keySerde, valueSerde } = table.graph.serdes(table)
    this.#context = context
    this.#store = context.typedStore(name)
    this.#keys = context.codec(keySerde, `${name}-changelog`, 'key')
    this.#values = context.codec(valueSerde, `${name}-changelog`, 'value')
  }

  measure(): void {
    this.#size = this.#queue().reduce((size) => size + 1, 0)
  }

  /** A key that is already buffered keeps its time and its old value. */
  add(time: number, { key, value, timestamp, headers }: StreamRecord<unknown, Change>): void {
    const store = this.#store
    const keyData = this.#keys.encode(key)
    const id = store.idOf(`r${keyData}`)
    const buffered = store.get(id)
    const oldData = buffered
      ? unpack<Row>(buffered.value)[1]
      : encodeNullable(this.#values, value.oldValue)
    if (buffered === null) {
      // The changelog gets this entry first, so a crash cannot leave a row that is never released.
      store.put(store.idOf(`t${int64(time)}${keyData}`), '', timestamp)
      this.#size++
      this.#context.task.runner.onRollback(() => this.#size--)
    }
    const newData = encodeNullable(this.#values, value.newValue)
    store.put(id, pack([newData, oldData, ...packHeaders(headers, keyData, newData)]), timestamp)
  }

  /**
   * Releases the rows up to `maxTime`, and the oldest ones beyond `maxRecords`.
   * @param onDue Receives the time of each row before it is emitted.
   */
  *release(
    maxTime: number,
    maxRecords: number,
    keepTombstones: boolean,
    position: Step['position'],
    onDue: (time: number) => void,
  ): Iterable<Step> {
    const store = this.#store
    const timeAt = store.idOf('t').length
    for (const entry of this.#queue()) {
      const time = readInt64(entry.id, timeAt)
      if (time > maxTime && this.#size <= maxRecords) break
      const key = entry.id.slice(timeAt + 8)
      const id = store.idOf(`r${key}`)
      const row = store.get(id)
      store.delete(id, entry.timestamp)
      store.delete(entry.id, entry.timestamp)
      this.#size--
      if (row === null) continue
      const { timestamp } = row
      const [newData, oldData, ...headers] = unpack<Row>(row.value)
      if (newData === null && !keepTombstones) continue
      onDue(time)
      yield releaseStep(position, { key, value: newData, timestamp }, () => {
        if (this.isRetracted) this.#context.task.runner.forbidSkipping()
        const newValue = decodeNullable(this.#values, newData)
        const oldValue = decodeNullable(this.#values, oldData)
        this.#context.emit({
          key: this.#keys.decode(key),
          value: { newValue, oldValue },
          timestamp,
          headers: unpackHeaders(headers, key, newData),
        })
      })
    }
  }

  /** Hides the updates that have not been released. */
  mask(lookup: Lookup): Lookup {
    return (key) => {
      const row = this.#store.get(this.#store.idOf(`r${this.#keys.encode(key)}`))
      if (row === null) return lookup(key)
      const [, oldData] = unpack<Row>(row.value)
      return oldData === null ? null : { value: this.#values.decode(oldData), timestamp: -1 }
    }
  }

  #queue() {
    const prefix = this.#store.idOf('t')
    return this.#store.raw.scan(prefix, prefixEnd(prefix))
  }
}

export function suppress(table: TableFlow, options: Suppressed): TableFlow {
  const { graph } = table
  const name = graph.name('suppress', options)
  const isFinal = options.until === 'windowCloses'
  const delayMs = isFinal ? table.closeDelayMs : checkInteger('timeLimitMs', options.timeLimitMs, 0)
  if (delayMs === undefined) {
    throw new TopologyError(`${name} waits for windows to close, but ${table.node} is not windowed`)
  }
  const maxRecords =
    isFinal || options.maxRecords === undefined
      ? Infinity
      : checkInteger('maxRecords', options.maxRecords, 0)
  table.requestOldValues(true)
  let isRetracted = false
  const operator: Operator<unknown, Change> = (context) => {
    const buffer = new SuppressionBuffer(context, name, table)
    buffer.isRetracted = isRetracted && !isFinal
    const { task } = context
    const time = context.operatorTime(name)
    // The buffer itself tells what is left to release, so a job needs no cursor.
    const jobs = context.resumable<null>(context.typedStore(name), {
      *steps(_, { position }) {
        const { now } = time
        const onDue = (bufferedAt: number) => time.markReleased(bufferedAt + delayMs)
        yield* buffer.release(now - delayMs, maxRecords, !isFinal, position, onDue)
        time.markReleased(now)
      },
    })
    const startRelease = (position: Step['position']) => {
      // If a second job is already waiting, it will release all that is due when it starts.
      if (jobs.size < 2) jobs.add(null, { position, timestamp: time.now, run() {} })
    }
    time.holdResults(context.time, startRelease)
    return {
      init() {
        if (maxRecords < Infinity) buffer.measure()
        // An older version of this library may have interrupted a release without saving a job.
        const [last] = task.options.committed ?? []
        const { partition } = task.options
        if (last !== undefined)
          startRelease({ topic: last.topic, partition, offset: last.offset - 1n })
      },
      process(record) {
        const now = time.observe(record.timestamp)
        // The time limit starts no later than the current event time. Otherwise, a record dated in
        // the future would hold back all updates of its key until then.
        const since = Math.min(record.timestamp, context.time?.mergeTime ?? now)
        buffer.add(
          isFinal ? (record.key as Windowed<unknown>).window.end : Math.max(0, since),
          record,
        )
        startRelease(context.recordMetadata)
      },
    }
  }
  const masked = (view: TableView): TableView => ({
    stores: [...view.stores, name],
    open: (context) => new SuppressionBuffer(context, name, table).mask(view.open(context)),
  })
  const node = graph.add(name, [table.node], operator, [binaryStore(name, options)], {
    order: 'state',
    delayMs: delayMs + (isFinal ? (table.windowSizeMs ?? 0) : 0),
  })
  return {
    ...table,
    node,
    storeName: undefined,
    view: () => masked(table.view()),
    requestOldValues(force) {
      isRetracted ||= force
      return true
    },
  }
}
