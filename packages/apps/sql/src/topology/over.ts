/**
 * Builds `LAG` and the aggregates with `OVER`. Rows wait in a timer queue until the watermark
 * passes them, and so are processed in the order of event time. The state of a frame is updated as
 * rows enter and leave, so the work per row does not grow with the frame.
 */
import type { KStream, StreamRecord } from '@naru/streams'
import { inTimeOrder, type OrderedSupplier, processWithTimers } from '@naru/streams/internal'
import type { TypedOver } from '../analyzer/typed.ts'
import { compileRow } from '../expressions/compile.ts'
import { internalSerde } from '../formats/internal.ts'
import type { Key } from '../formats/row-serde.ts'
import type { OverStep } from '../plan/steps.ts'
import { DOUBLE, STRING } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { frameOperatorOf } from './over-frames.ts'
import { rowEncoder, rowStore, rowType, typesOf } from './row-stores.ts'
import { type BuildContext, type Stream, stateSerdes } from './runtime.ts'

/**
 * An entry of the timer queue. Each input row is an `add`, which schedules the other kinds:
 * - `emit` outputs the row after all rows of the same time are added, since a RANGE includes them.
 * - `leave` removes the row from one RANGE frame. Only the payload for that frame is not null.
 * - `expire` deletes the partition's state, unless it has had further rows.
 */
type Event = readonly [kind: 'add' | 'emit' | 'leave' | 'expire', row?: Row | null, ...Row]

export function buildOver(step: OverStep, input: Stream, context: BuildContext): Stream {
  const { name, partitionBy, calls, graceMs, ttlMs } = step
  const frameIdOf = ({ aggregate, frame }: TypedOver) =>
    [!aggregate, frame.unit, frame.preceding].join()
  const frames = [...Map.groupBy(calls, frameIdOf).values()].map((own, index) => {
    const operator = frameOperatorOf(`${name}-frame${index + 1}`, own, context)
    const positions = own.map((call) => step.input.types.length + calls.indexOf(call))
    const valuesOf = compileRow(operator.values, context)
    return { ...operator, ...(own[0] as TypedOver).frame, positions, valuesOf }
  })
  const hasRange = frames.some(({ unit }) => unit === 'RANGE')
  const timesStore = rowStore(`${name}-times`, [DOUBLE])
  const idOf = rowEncoder(typesOf(partitionBy))
  const supplier: OrderedSupplier<Row, Event, Key | null, Row | null> = (task) => {
    const states = frames.map((frame) => ({ ...frame, ...frame.open(task) }))
    const times = ttlMs === undefined ? undefined : task.getStore(timesStore)
    const postpone = ({ key }: StreamRecord, timestamp: number, value: Event) =>
      task.postpone({ key, value, timestamp, headers: [] })
    /** Clears the partition if it has expired. Returns when it expires, if it has had a row. */
    const expire = (id: string, now: number) => {
      const expiresAt = times?.get(id)?.[0] as number | undefined
      if (expiresAt !== undefined && expiresAt <= now) for (const { clear } of states) clear(id)
      return expiresAt
    }
    const fill = (row: Row[number][], positions: readonly number[], results: Row | undefined) => {
      for (const [index, position] of positions.entries()) row[position] = results?.[index] ?? null
    }
    const emit = (record: StreamRecord<Row, Event>, value: Row) => {
      const hasKey = record.key.length > 1 || (record.key[0] ?? null) !== null
      task.forward({ ...record, key: hasKey ? record.key : null, value })
    }
    const add = (record: StreamRecord<Row, Event>, id: string, row: Row[number][]) => {
      const { timestamp } = record
      if (ttlMs !== undefined) {
        if (expire(id, timestamp) === undefined) postpone(record, timestamp + ttlMs, ['expire'])
        times?.put(id, [timestamp + ttlMs])
      }
      for (const [index, frame] of states.entries()) {
        const { unit, preceding, positions } = frame
        const values = frame.valuesOf(row)
        const results = frame.add(id, values)
        if (unit === 'ROWS') fill(row, positions, results ?? frame.resultsOf?.(id))
        else if (preceding < Infinity) {
          const payloads = states.map((_, other) => (other === index ? values : null))
          postpone(record, timestamp + preceding + 1, ['leave', null, ...payloads])
        }
      }
      if (hasRange) task.postpone({ ...record, value: ['emit', row] })
      else emit(record, row)
    }
    return {
      process(record) {
        const id = idOf(record.key)
        const [kind, stored, ...payloads] = record.value
        const row = [...(stored ?? [])]
        if (kind === 'add') add(record, id, row)
        else if (kind === 'emit') {
          for (const { unit, positions, resultsOf } of states)
            if (unit === 'RANGE') fill(row, positions, resultsOf?.(id))
          emit(record, row)
        } else if (kind === 'leave') {
          const index = payloads.findIndex((values) => values !== null)
          states[index]?.remove?.(id, payloads[index] as Row)
        } else {
          const expiresAt = expire(id, record.timestamp) ?? 0
          if (expiresAt > record.timestamp) postpone(record, expiresAt, ['expire'])
          else times?.delete(id)
        }
      },
    }
  }
  const keyOf = compileRow(partitionBy, context)
  const payloadTypes = frames.map(({ values }) => rowType(typesOf(values)))
  const valueSerde = internalSerde([STRING, rowType(step.types), ...payloadTypes])
  const stores = [...frames.flatMap((frame) => frame.stores), ...(ttlMs ? [timesStore] : [])]
  const events = input
    .flatMap<Row, Row>((_key, row) => (row === null ? [] : [[keyOf(row), ['add', row]]]))
    .repartition({
      name,
      keySerde: internalSerde(typesOf(partitionBy)),
      valueSerde,
    }) as unknown as KStream<Row, Event>
  const options = { ...stateSerdes(step), name, stores, graceMs, resultTimeMs: 0 }
  return processWithTimers(events, inTimeOrder(supplier), options)
}
