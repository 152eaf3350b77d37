/**
 * Builds `ROW_NUMBER`, which keeps the first `limit` rows of each partition. The plan
 * (plan/ranking.ts) selects one of four operators:
 *
 * - `firstArrivals` only counts, because its rows arrive in their final order.
 * - `sortedRows` maintains a table, and emits each number whose row has changed.
 * - `rankWindows` emits the ranking of a window once, when the window closes.
 * - `everyRow` passes all rows on to a join by event time (see `withEveryRow` in join.ts).
 */
import { hash } from 'node:crypto'
import type {
  KeyValueStore,
  KStream,
  ProcessorContext,
  StoreEntry,
  StreamRecord,
} from '@naru/streams'
import {
  checkedOrder,
  inTimeOrder,
  processWithTimers,
  type TimerSupplier,
} from '@naru/streams/internal'
import { internalSerde } from '../formats/internal.ts'
import type { Key } from '../formats/row-serde.ts'
import { sortKeyEncoder } from '../formats/sort-key.ts'
import type { RankStep } from '../plan/steps.ts'
import { graceOf } from '../plan/watermarks.ts'
import { valuesEqual } from '../types/compare.ts'
import { INTEGER, STRING } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { expiryOf } from './expiry.ts'
import { buildGrouped, type Change, type GroupOperator, groupChanges } from './groups.ts'
import { rowDecoder, rowEncoder, rowStore, typesOf } from './row-stores.ts'
import {
  type BuildContext,
  type OperatorTask,
  type Stream,
  stateSerdes,
  type Table,
} from './runtime.ts'

type Entry = StoreEntry<string, Row>

export function buildRank(
  step: RankStep,
  input: Stream | Table,
  context: BuildContext,
): Stream | Table {
  const { name, partitionBy: keys, orderBy, columns, ttlMs, graceMs } = step
  const isSorted = step.isTable || step.resultTimeMs !== undefined
  const sortKeys = isSorted ? orderBy.map(({ expression }) => expression) : []
  const values = [...columns, ...sortKeys]
  const grouping = { name, input: step.input, keys, values, keepsNullKeys: true, ttlMs }
  const changes = groupChanges(
    { ...grouping, isSorted: context.sortedSteps.has(step) },
    input,
    context,
  )
  if (step.resultTimeMs !== undefined) return rankWindows(step, changes, step.resultTimeMs)
  if (step.emitsEveryRow) return buildGrouped(step, changes, everyRow(step))
  // Reports a table's updates that are out of order. Such an update can change the ranking of an
  // earlier time without changing the present one, which a join by event time would miss.
  const checked = step.input.isTable
    ? checkedOrder(changes, `${name}-group-order`, internalSerde(typesOf(keys)))
    : changes
  if (step.isTable) return buildGrouped(step, checked, sortedRows(step))
  const { supplier, stores } = firstArrivals(step)
  if (graceMs === undefined) return buildGrouped(step, changes, { supplier, stores })
  const options = { ...stateSerdes(step), name, stores, graceMs, resultTimeMs: 0 }
  return processWithTimers(
    changes,
    inTimeOrder<Row, Change, Key | null, Row | null>(supplier),
    options,
  )
}

/** The rows of a partition have one timestamp, and are final once the watermark passes it. */
function rankWindows(step: RankStep, changes: KStream<Row, Change>, resultTimeMs: number): Stream {
  const { name, partitionBy, columns } = step
  const rows = rowStore(`${name}-rows`, typesOf(columns), { isOrdered: true })
  const positions = rowStore(`${name}-positions`, [STRING])
  const idOf = rowEncoder(typesOf(partitionBy))
  const supplier: TimerSupplier<Row, Change, Key | null, Row | null> = (task) => {
    const partitions = new SortedPartitions(step, task.getStore(rows), task.getStore(positions))
    return {
      process({ key, value, timestamp }) {
        if (timestamp < task.closeTime) return void task.countLate(timestamp)
        const id = idOf(key)
        partitions.apply(id, value)
        task.setTimer(timestamp, id)
        return undefined
      },
      onTimer(time, id) {
        for (const [index, { value: row }] of partitions.numbered(id).entries()) {
          const value = [...row, BigInt(index + 1)]
          task.release({ key: null, value, timestamp: time + resultTimeMs, headers: [] })
        }
        partitions.clear(id)
        return undefined
      },
    }
  }
  const graceMs = graceOf(step.input)
  const options = { ...stateSerdes(step), name, stores: [rows, positions], graceMs, resultTimeMs }
  return processWithTimers(changes, supplier, options)
}

function firstArrivals({ name, partitionBy, limit, ttlMs, input }: RankStep) {
  const definition = rowStore(`${name}-counts`, [INTEGER])
  const idOf = rowEncoder(typesOf(partitionBy))
  const expiry = expiryOf(name, ttlMs, input)
  const supplier = (task: OperatorTask & Pick<ProcessorContext<Row | null, Row>, 'forward'>) => {
    const counts = task.getStore(definition)
    const touch = expiry.open(task, (id) => {
      counts.delete(id)
      return 1
    })
    return {
      process(record: StreamRecord<Row, Change>) {
        const id = idOf(record.key)
        touch(id, record.timestamp)
        const count = Number(counts.get(id)?.[0] ?? 0) + 1
        if (count > limit) return
        counts.put(id, [count])
        const hasKey = record.key.length > 1 || (record.key[0] ?? null) !== null
        const value = [...(record.value[1] as Row), BigInt(count)]
        task.forward({ ...record, key: hasKey ? record.key : null, value })
      },
    }
  }
  return { supplier, stores: [definition, ...expiry.stores] }
}

function everyRow({ columns }: RankStep): GroupOperator {
  const supplier: GroupOperator['supplier'] = (task) => ({
    process(record) {
      const row = (record.value[1] as Row).slice(0, columns.length)
      task.forward({ ...record, value: [...row, 1n] })
    },
  })
  return { supplier, stores: [] }
}

function sortedRows(step: RankStep): GroupOperator {
  const { name, partitionBy, columns } = step
  const rows = rowStore(`${name}-rows`, typesOf(columns), { isOrdered: true })
  const positions = rowStore(`${name}-positions`, [STRING])
  const isNumbered = step.key.columns.length > partitionBy.length
  const [idOf, keyOf] = [rowEncoder(typesOf(partitionBy)), rowDecoder(typesOf(partitionBy))]
  // For a table, `groupChanges` expires single rows, so whole partitions need no expiry.
  const expiry = expiryOf(name, step.input.isTable ? undefined : step.ttlMs, step.input)
  const supplier: GroupOperator['supplier'] = (task) => {
    const partitions = new SortedPartitions(step, task.getStore(rows), task.getStore(positions))
    const emit = (cause: Omit<StreamRecord<Row>, 'value'>, updates: readonly Update[]) => {
      for (const [number, row] of updates) {
        const key = isNumbered ? [...cause.key, number] : cause.key
        task.forward({ ...cause, key, value: row && [...row, number] })
      }
      return updates.length
    }
    const touch = expiry.open(task, (id, timestamp) =>
      emit({ key: keyOf(id), timestamp, headers: [] }, partitions.clear(id)),
    )
    const emitsVersions = !step.input.isTable && task.emitsVersions
    return {
      process(record) {
        const partition = idOf(record.key)
        touch(partition, record.timestamp)
        const updates = partitions.apply(partition, record.value)
        emit(
          record,
          emitsVersions ? partitions.versions(partition, record.timestamp, updates) : updates,
        )
      },
    }
  }
  return { supplier, stores: [rows, positions, ...expiry.stores] }
}

/**
 * A partition plus this suffix is the key in `#positions` for the time of its latest update. Only
 * streams use it, and their rows have no ids that could collide with it.
 */
const updateTimeSuffix = 't'

/** A row number, and the row that now has it. */
type Update = [number: bigint, row: Row | null]

/**
 * Each row is one store entry, at the position `partition, sort keys, tie breaker`. All rows of a
 * table are kept, since any of them can move up. Of a stream, only the first `limit` are.
 */
class SortedPartitions {
  readonly #step: RankStep
  readonly #rows: KeyValueStore<string, Row>
  /**
   * The position of each row of a table, by partition and id. Under the partition alone is the
   * position of row number `limit`, which shows without a scan whether a row is among the first.
   */
  readonly #positions: KeyValueStore<string, Row>
  readonly #encodeRow: (row: Row) => string
  readonly #sortKeys: ReturnType<typeof sortKeyEncoder>[]

  constructor(
    step: RankStep,
    rows: KeyValueStore<string, Row>,
    positions: KeyValueStore<string, Row>,
  ) {
    this.#step = step
    this.#rows = rows
    this.#positions = positions
    this.#encodeRow = rowEncoder(typesOf(step.columns))
    this.#sortKeys = step.orderBy.map((key) => sortKeyEncoder(key.expression.type, key))
  }

  apply(partition: string, [id, values]: Change): Update[] {
    if (id === null) return this.#append(partition, values as Row)
    const from = this.#positionOf(partition + id)
    const to = values && partition + this.#sortKeyOf(values) + id
    const move = () => {
      if (from !== to) this.#positions.put(partition + id, to === null ? null : [to])
      if (from !== to && from !== null) this.#rows.delete(from)
      if (to !== null) this.#rows.put(to, this.#rowOf(values as Row))
    }
    if (this.#isNumbered(partition, from) || this.#isNumbered(partition, to))
      return this.#renumber(partition, move)
    move()
    return []
  }

  numbered(partition: string): Entry[] {
    return this.#rows.prefixScan(partition).take(this.#step.limit).toArray()
  }

  /**
   * The updates to emit after a row of a stream, if the result is joined by event time. A row that
   * is older than the latest update may have had any number between the two times, even if it has
   * none now. All numbered rows are then emitted again, so that the join learns of that span.
   */
  versions(partition: string, timestamp: number, updates: Update[]): Update[] {
    const id = partition + updateTimeSuffix
    if (timestamp < Number(this.#positionOf(id) ?? -1))
      return this.numbered(partition).map(({ value }, index) => [BigInt(index + 1), value])
    if (updates.length > 0) this.#positions.put(id, [String(timestamp)])
    return updates
  }

  /** Deletes the rows that a stream has in a partition. */
  clear(partition: string): Update[] {
    if (this.#positionOf(partition + updateTimeSuffix) !== null)
      this.#positions.delete(partition + updateTimeSuffix)
    return this.#renumber(partition, (before) => {
      for (const { key } of before) this.#rows.delete(key)
    })
  }

  /** Ties are broken by content, so that the result does not depend on the order of arrival. */
  #append(partition: string, values: Row): Update[] {
    const row = this.#rowOf(values)
    const prefix = partition + this.#sortKeyOf(values) + hash('md5', this.#encodeRow(row), 'binary')
    if (!this.#isNumbered(partition, `${prefix}\xff`)) return []
    return this.#renumber(partition, (before) => {
      const copies = before.filter(({ key }) => key.startsWith(prefix)).length
      this.#rows.put(prefix + String(copies).padStart(4, '0'), row)
      const displaced = before[this.#step.limit - 1]
      if (displaced !== undefined) this.#rows.delete(displaced.key)
    })
  }

  #renumber(partition: string, change: (before: readonly Entry[]) => void): Update[] {
    const { limit } = this.#step
    const before = this.numbered(partition)
    change(before)
    const after = this.numbered(partition)
    const last = after[limit - 1]
    this.#positions.put(partition, last === undefined ? null : [last.key])
    const updates: Update[] = []
    for (let index = 0; index < Math.max(before.length, after.length); index++) {
      const [old, row] = [before[index]?.value ?? null, after[index]?.value ?? null]
      if (old !== row && !valuesEqual(old, row)) updates.push([BigInt(index + 1), row])
    }
    return updates
  }

  #isNumbered(partition: string, position: string | null): boolean {
    return position !== null && position <= (this.#positionOf(partition) ?? position)
  }

  #positionOf(id: string): string | null {
    return (this.#positions.get(id)?.[0] as string | undefined) ?? null
  }

  #rowOf(values: Row): Row {
    return values.slice(0, this.#step.columns.length)
  }

  #sortKeyOf(values: Row): string {
    const start = this.#step.columns.length
    return this.#sortKeys.map((encode, index) => encode(values[start + index] ?? null)).join('')
  }
}
