/** Adds a record to the windows that contain it, for each kind of window. */
import { checkInteger, TopologyError } from '../errors.ts'
import type { Binary } from '../state/binary.ts'
import type { Entry } from '../state/entry.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import { type Window, windowOf } from '../windowed.ts'
import type { Windows } from './options.ts'
import type { TableWriter } from './table-writer.ts'

export interface Fold {
  initial(): unknown
  add(key: unknown, value: unknown, aggregate: unknown): unknown
  /** Combines the aggregates of two sessions, or adds a `PartialAggregate`. */
  merge?(key: unknown, earlier: unknown, later: unknown): unknown
  /** Removes a table's old row from an aggregate. */
  subtract?(key: unknown, value: unknown, aggregate: unknown): unknown
}

/** A value that stands for `count` records of one key, which all belong to the same windows. */
export class PartialAggregate<A = unknown> {
  readonly aggregate: A
  readonly count: number

  constructor(aggregate: A, count: number) {
    this.aggregate = aggregate
    this.count = count
  }
}

/** @param closeTime Stream time minus the grace period. */
type AddRecord = (record: StreamRecord, key: Binary, closeTime: number) => void

export interface WindowStrategy {
  /** Undefined for sessions. */
  readonly sizeMs: number | undefined
  /** From a window's start, or a session's end, until it closes, without grace. */
  readonly lifetimeMs: number
  /** The shortest retention that processing needs, excluding the grace period. */
  readonly minRetentionMs: number
  readonly scansByKey: boolean
  create(writer: TableWriter, fold: Fold): AddRecord
}

/** Adds a record to one row. */
export function accumulate(
  writer: TableWriter,
  fold: Fold,
  id: Binary,
  record: StreamRecord,
  window?: Window,
): void {
  const row = writer.store.get(id, window)
  const { key, value } = record
  const previous = row === null ? fold.initial() : row.value
  const aggregate =
    value instanceof PartialAggregate
      ? fold.merge?.(key, previous, value.aggregate)
      : fold.add(key, value, previous)
  writer.put(id, record, aggregate, writer.aggregateTime(record, row?.timestamp, window), window)
}

function* starts(first: number, last: number, advanceMs: number): Iterable<number> {
  for (let start = first; start <= last; start += advanceMs) yield start
}

function hopping(sizeMs: number, advanceMs: number, origin = 0): WindowStrategy {
  const create: WindowStrategy['create'] = (writer, fold) => (record, key, closeTime) => {
    const first = Math.max(0, Math.floor((record.timestamp - sizeMs) / advanceMs) + 1)
    const count = record.value instanceof PartialAggregate ? record.value.count : 1
    const addTo = (start: number) => {
      const window = windowOf(start, sizeMs)
      if (window.end <= closeTime) writer.context.countLate(record.timestamp, closeTime, count)
      else accumulate(writer, fold, writer.store.windowId(key, window), record, window)
    }
    const start = origin + first * advanceMs
    if (advanceMs < sizeMs)
      writer.context.task.runner.fanOut(starts(start, record.timestamp, advanceMs), addTo)
    else if (start <= record.timestamp) addTo(start)
  }
  return { sizeMs, lifetimeMs: sizeMs, minRetentionMs: sizeMs, scansByKey: false, create }
}

/** A row as it was before the current record. */
interface Row extends Window {
  readonly id: Binary
  readonly data: Binary
  readonly timestamp: number
}

function rowsOf({ store }: TableWriter, key: Binary, from: number, to: number): Row[] {
  return Array.from(store.raw.scanKey(key, from, to), ({ id, data, timestamp }: Entry) => {
    const { start, end } = store.windowOf(id)
    return { id, start, end, data: data as Binary, timestamp }
  })
}

function session(gapMs: number): WindowStrategy {
  const create: WindowStrategy['create'] = (writer, fold) => (record, key, closeTime) => {
    const { store, context } = writer
    const { timestamp } = record
    const rows = rowsOf(writer, key, timestamp - gapMs, Infinity)
    const adjacent = rows.filter(({ start }) => start <= timestamp + gapMs)
    const window = {
      start: Math.min(timestamp, ...adjacent.map(({ start }) => start)),
      end: Math.max(timestamp, ...adjacent.map(({ end }) => end)),
    }
    if (window.end + gapMs < closeTime) {
      context.countLate(timestamp, closeTime)
      return
    }
    let aggregate = fold.initial()
    for (const { id, data, start, end } of adjacent) {
      aggregate = fold.merge?.(record.key, aggregate, store.values.decode(data))
      if (window.start < window.end) writer.put(id, record, null, end, { start, end })
    }
    aggregate = fold.add(record.key, record.value, aggregate)
    writer.put(store.windowId(key, window), record, aggregate, window.end, window)
  }
  return {
    sizeMs: undefined,
    lifetimeMs: gapMs + 1,
    minRetentionMs: gapMs,
    scansByKey: true,
    create,
  }
}

/**
 * KIP-450: each record defines a left window that ends at it and, once that is not empty, a right
 * window that starts just after it. Left windows that would start before 0 start at 0 instead.
 * Updates are emitted in the same order as in Kafka Streams.
 */
function sliding(sizeMs: number): WindowStrategy {
  const create: WindowStrategy['create'] = (writer, fold) => (record, key, closeTime) => {
    const { store, context } = writer
    const { timestamp } = record
    if (timestamp + sizeMs < closeTime) {
      context.countLate(timestamp, closeTime)
      return
    }
    const rows = rowsOf(writer, key, timestamp - 2 * sizeMs, timestamp + 1)
    const leftStart = Math.max(0, timestamp - sizeMs)
    const left = rows.find(({ start }) => start === leftStart)
    const enclosing = rows.filter(({ start }) => start > leftStart && start <= timestamp)
    const isMissing = (start: number) => rows.every((row) => row.start !== start)
    const put = (start: number, aggregate: unknown, maxTimestamp: number) => {
      const window = windowOf(start, sizeMs)
      writer.put(store.windowId(key, window), record, aggregate, maxTimestamp, window)
    }
    const addTo = (start: number, base?: Row) => {
      if (start + sizeMs < closeTime) return context.countLate(timestamp, closeTime)
      const aggregate = base === undefined ? fold.initial() : store.values.decode(base.data)
      const maxTimestamp = Math.max(timestamp, base?.timestamp ?? 0)
      return put(start, fold.add(record.key, record.value, aggregate), maxTimestamp)
    }
    const openRightWindow = (later?: Row) => {
      if (later === undefined || later.timestamp <= timestamp || !isMissing(timestamp + 1)) return
      put(timestamp + 1, store.values.decode(later.data), later.timestamp)
    }
    const openRightWindowOfPrevious = (previous?: Row) => {
      const start = (previous?.timestamp ?? Infinity) + 1
      if (start >= leftStart && start <= timestamp && isMissing(start)) addTo(start)
    }

    if (timestamp < sizeMs) {
      for (const row of enclosing) addTo(row.start, row)
      openRightWindow(enclosing.at(-1) ?? left)
      openRightWindowOfPrevious(left)
      addTo(0, left)
      return
    }
    for (const row of enclosing.toReversed()) addTo(row.start, row)
    if (left !== undefined) addTo(leftStart, left)
    // An earlier record with this timestamp has already defined the same windows.
    if (left !== undefined && left.timestamp >= timestamp) return
    const previous = rows.findLast(({ start }) => start < leftStart) ?? left
    openRightWindowOfPrevious(previous)
    if (left === undefined) {
      addTo(leftStart, previous && previous.timestamp >= leftStart ? previous : undefined)
    }
    openRightWindow(enclosing.at(-1))
  }
  return { sizeMs, lifetimeMs: sizeMs + 1, minRetentionMs: 2 * sizeMs, scansByKey: true, create }
}

export function strategyOf(windows: Windows): WindowStrategy {
  switch (windows.type) {
    case 'tumbling':
      return hopping(checkInteger('sizeMs', windows.sizeMs, 1), windows.sizeMs)
    case 'hopping': {
      const advanceMs = checkInteger('advanceMs', windows.advanceMs, 1)
      return hopping(checkInteger('sizeMs', windows.sizeMs, advanceMs), advanceMs)
    }
    case 'sliding':
      return sliding(checkInteger('sizeMs', windows.sizeMs, 1))
    case 'session':
      return session(checkInteger('gapMs', windows.gapMs, 1))
    case 'unlimited': {
      const forever = Number.MAX_SAFE_INTEGER
      return hopping(forever, forever, checkInteger('startMs', windows.startMs ?? 0, 0))
    }
    default:
      throw new TopologyError(`Unknown window type ${(windows as Windows).type}`)
  }
}
