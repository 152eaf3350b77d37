/**
 * Tracks the *time attributes* of a plan: the columns whose values stay within a known distance of
 * their record's timestamp. A watermark applies to record timestamps, so only for such a column can
 * a window or a join know which values may still arrive.
 *
 * Example: a source's `WATERMARK FOR` column equals the timestamp, so its lag is 0. A join within
 * one hour gives each result the later of two timestamps, so the lag is then between 0 and one
 * hour. Before a window on that column, the plan *retimes* the records: it moves their timestamps
 * back to the column's value.
 */
import type { Typed } from '../analyzer/typed.ts'
import { systemColumns } from '../catalog/source.ts'
import { addInterval } from '../functions/scalar/calendar.ts'
import type { JoinStep, SourceStep, Step, WindowStep } from './steps.ts'
import { outputOf } from './steps.ts'

export interface TimeAttribute {
  /** The bounds of the record's timestamp minus the value. */
  readonly minLagMs: number
  readonly maxLagMs: number
  /** Set if the value identifies a window, whose last millisecond is `lastMs` after it. */
  readonly window?: { readonly name: string; readonly lastMs: number } | undefined
}

export const eventTimeHint =
  "An event time is ROWTIME or the column of WATERMARK FOR. A stream that is created from a join keeps that column as its time only WITH (TIMESTAMP = 'column')."

/** By position in the row. */
type Attributes = readonly (TimeAttribute | undefined)[]

const exact = (lagMs: number) => ({ minLagMs: lagMs, maxLagMs: lagMs })

export const spreadOf = ({ minLagMs, maxLagMs }: TimeAttribute) => maxLagMs - minLagMs

/** The attribute of a record whose timestamp has grown by `minMs` to `maxMs`. */
const moved = (it: TimeAttribute | undefined, minMs: number, maxMs: number) =>
  it && { ...it, minLagMs: it.minLagMs + minMs, maxLagMs: it.maxLagMs + maxMs }

/** The attribute of a result whose timestamp is the last millisecond of the window `name`. */
const closed = (it: TimeAttribute | undefined, name: string | undefined) =>
  it?.window && it.window.name === name ? { ...it, ...exact(it.window.lastMs) } : undefined

/** Splits an expression into a column and the constant duration that is added to it. */
export function shiftOf(
  node: Typed,
): { column: Typed & { kind: 'slot' }; shiftMs: number } | undefined {
  if (node.kind === 'slot') return { column: node, shiftMs: 0 }
  const numberOf = (operand?: Typed) =>
    operand?.kind === 'constant' && operand.value !== null ? Number(operand.value) : Number.NaN
  const [base, second, third] = node.operands
  let addedMs = Number.NaN
  if (node.kind === 'call' && node.definition === addInterval && numberOf(second) === 0)
    addedMs = numberOf(third)
  if (node.kind === 'arithmetic' && node.type.kind === 'BIGINT' && '+-'.includes(node.operator))
    addedMs = node.operator === '+' ? numberOf(second) : -numberOf(second)
  const inner = base && Number.isSafeInteger(addedMs) ? shiftOf(base) : undefined
  return inner && { ...inner, shiftMs: inner.shiftMs + addedMs }
}

/** The attribute that an expression over the row of `step` is, if any. */
export function attributeOf(expression: Typed, step: Step): TimeAttribute | undefined {
  const { column, shiftMs = 0 } = shiftOf(expression) ?? {}
  const attribute = moved(column && attributesOf(step)[column.index], -shiftMs, -shiftMs)
  const { window } = attribute ?? {}
  if (attribute === undefined || window === undefined) return attribute
  return { ...attribute, window: { ...window, lastMs: window.lastMs - shiftMs } }
}

/** Whether an expression over the row of `step` is the timestamp of each record of a stream. */
export function isEventTime(step: Step, expression: Typed): boolean {
  const attribute = attributeOf(expression, step)
  return attribute?.minLagMs === 0 && attribute.maxLagMs === 0
}

/**
 * Returns `step` with the column `time` as the timestamp of each record, which a join may have
 * moved forward. Undefined if `time` is not an event-time column.
 */
export function withEventTime(step: Step, time: Typed): Step | undefined {
  if (isEventTime(step, time)) return step
  const isColumn = time.kind === 'slot' && attributeOf(time, step)?.minLagMs === 0
  return isColumn ? retimed(step, time, 0) : undefined
}

const cache = new WeakMap<Step, Attributes>()

function attributesOf(step: Step): Attributes {
  const attributes = cache.get(step) ?? (step.isTable ? [] : derive(step))
  cache.set(step, attributes)
  return attributes
}

function derive(step: Step): Attributes {
  switch (step.kind) {
    case 'source':
      return ofSource(step)
    case 'filter':
    case 'explode':
    case 'over':
    case 'rekey':
    case 'convertKey':
    case 'repartition':
    case 'subquery':
      return attributesOf(step.input)
    case 'project':
      return step.columns.map((column) => attributeOf(column, step.input))
    case 'union':
      return step.types.map((_, index) =>
        step.inputs.map((it) => attributesOf(it)[index]).reduce(either),
      )
    case 'retime': {
      const { input, time, offsetMs } = step
      const { minLagMs, maxLagMs, window } = attributeOf(time, input) as TimeAttribute
      return attributesOf(input).map((it, index) => {
        if (time.kind === 'slot' && time.index === index) return { ...it, ...exact(offsetMs) }
        const shiftMs = offsetMs - (window?.lastMs ?? 0)
        const sibling = moved(closed(it, window?.name), shiftMs, shiftMs)
        return sibling ?? moved(it, offsetMs - maxLagMs, offsetMs - minLagMs)
      })
    }
    case 'window':
      return step.usesWallClock ? [] : ofWindows(step)
    case 'windowResults': {
      if (step.usesWallClock) return []
      const { name, keys, calls, input, window } = step.input
      const own = boundsOf(name, window?.type === 'SESSION' ? undefined : window?.sizeMs)
      const isAssigned = window?.type === 'TUMBLING' && window.sizeMs === 1
      const kept = isAssigned ? ofClosed(keys, input) : keys.map(() => undefined)
      return [...kept, ...calls.map(() => undefined), ...own]
    }
    case 'rank':
      if (step.resultTimeMs !== undefined) return ofClosed(step.columns, step.input)
      return step.columns.map((column) => attributeOf(column, step.input))
    case 'join':
      return ofJoin(step)
    default:
      return []
  }
}

function ofSource({ source: { columns, timestamp } }: SourceStep): Attributes {
  const name = timestamp?.format === undefined ? timestamp?.column : undefined
  return [...systemColumns, ...columns].map((column, index) =>
    index === 0 || column.name === name ? exact(0) : undefined,
  )
}

function either(a: TimeAttribute | undefined, b: TimeAttribute | undefined) {
  if (a === undefined || b === undefined) return undefined
  const [x, y] = [a.window, b.window]
  return {
    minLagMs: Math.min(a.minLagMs, b.minLagMs),
    maxLagMs: Math.max(a.maxLagMs, b.maxLagMs),
    window: x && x.lastMs === y?.lastMs ? { ...x, name: `${x.name} ${y.name}` } : undefined,
  }
}

/** The start, end and time of a closed window. The start of a session says nothing of its end. */
function boundsOf(name: string, sizeMs: number | undefined): Attributes {
  return [sizeMs && sizeMs - 1, -1, 0].map((lastMs) =>
    lastMs === undefined ? undefined : { ...exact(lastMs), window: { name, lastMs } },
  )
}

function ofWindows({ name, type, sizeMs, input, time }: WindowStep): Attributes {
  if (type === 'SESSION') return [...input.types.map(() => undefined), ...boundsOf(name, undefined)]
  const { minLagMs, maxLagMs } = attributeOf(time, input) as TimeAttribute
  const bounds = boundsOf(name, sizeMs).map((it) => moved(it, minLagMs - sizeMs + 1, maxLagMs))
  return [...input.types.map((_, index) => attributesOf(input)[index]), ...bounds]
}

/**
 * The attributes of `columns` in the results of the window that `windowAmong` chose for `input`.
 * Only the bounds of that window remain attributes.
 */
function ofClosed(columns: readonly Typed[], input: Step): Attributes {
  const name = input.kind === 'retime' ? attributeOf(input.time, input)?.window?.name : undefined
  return columns.map((column) => closed(attributeOf(column, input), name))
}

/**
 * A joined row has the later of the two timestamps, so each lag can grow by the join's window. A
 * side that an outer join pads with NULLs loses its attributes.
 */
function ofJoin({ left, right, type, within, ttlMs, isStandard }: JoinStep): Attributes {
  if (within === undefined) return attributesOf(left)
  if (isStandard && ttlMs !== undefined) return []
  const of = (side: Step, isPresent: boolean, reachMs: number) =>
    side.types.map((_, index) =>
      isPresent ? moved(attributesOf(side)[index], 0, Math.max(0, reachMs)) : undefined,
    )
  return [
    ...of(left, type === 'INNER' || type === 'LEFT', within.afterMs),
    ...of(right, type === 'INNER' || type === 'RIGHT', within.beforeMs),
  ]
}

/** Makes `time + offsetMs` the timestamp of each record. `time` must be an attribute. */
export function retimed(input: Step, time: Typed, offsetMs: number): Step {
  const { minLagMs, maxLagMs } = attributeOf(time, input) as TimeAttribute
  if (minLagMs === offsetMs && maxLagMs === offsetMs) return input
  return retime(input, time, offsetMs, Math.max(0, maxLagMs - offsetMs))
}

function retime(input: Step, time: Typed, offsetMs: number, delayMs: number): Step {
  return { ...outputOf(input), kind: 'retime', input, time, offsetMs, delayMs }
}

/**
 * If one of `keys` identifies a window, gives all rows of each window one timestamp, and returns
 * the duration from that to the window's last millisecond. No timestamp grows, because a topic
 * rejects those that are too far in the future.
 */
export function windowAmong(keys: readonly Typed[], input: Step) {
  const candidates = keys.flatMap((key) => {
    const attribute = attributeOf(key, input)
    return attribute?.window ? { key, attribute, lastMs: attribute.window.lastMs } : []
  })
  const [best] = candidates.sort((a, b) => spreadOf(a.attribute) - spreadOf(b.attribute))
  if (best === undefined) return undefined
  const { key, attribute, lastMs } = best
  return {
    input: retime(input, key, attribute.minLagMs, spreadOf(attribute)),
    resultTimeMs: lastMs - attribute.minLagMs,
  }
}
