/**
 * Recognizes an interval join: one whose conditions bound the distance between the event times of
 * two streams, as `b.ts BETWEEN a.ts AND a.ts + INTERVAL '1' HOUR` does. The join operator compares
 * record timestamps rather than columns, so each side is *retimed*: its timestamps are set to a
 * fixed distance from its time column (see time-attributes.ts).
 */
import { slot, type Typed } from '../analyzer/typed.ts'
import type { Step } from './steps.ts'
import { attributeOf, retimed, shiftOf, spreadOf, type TimeAttribute } from './time-attributes.ts'

/**
 * The retimed streams. A right row matches from `beforeMs` before to `afterMs` after a left one.
 */
export interface Interval {
  readonly left: Step
  readonly right: Step
  readonly beforeMs: number
  readonly afterMs: number
}

interface Range {
  /** The time column of each side, over that side's own row. */
  readonly times: readonly [Typed, Typed]
  readonly attributes: readonly [TimeAttribute, TimeAttribute]
  /** The bounds of the right column minus the left. */
  minMs: number
  maxMs: number
}

/** What a condition implies, as `a + gap <= b`. */
function orderingsOf(node: Typed): [a: Typed, b: Typed, gap: number][] {
  const [a, b, c] = node.operands as [Typed, Typed, Typed]
  if (node.kind === 'between')
    return [
      [b, a, 0],
      [a, c, 0],
    ]
  if (node.kind !== 'comparison') return []
  const { operator } = node
  const gap = operator === '<' || operator === '>' ? 1 : 0
  const forward = operator === '=' || operator === '<' || operator === '<='
  const backward = operator === '=' || operator === '>' || operator === '>='
  const both: ReturnType<typeof orderingsOf> = [
    [a, b, gap],
    [b, a, gap],
  ]
  return both.filter((_, index) => (index === 0 ? forward : backward))
}

/**
 * Returns the narrowest interval that the conditions imply, or undefined if they imply none.
 * @param conditions Conditions on the joined row, all of which a match satisfies.
 */
export function intervalOf(
  conditions: readonly Typed[],
  left: Step,
  right: Step,
): Interval | undefined {
  const width = left.types.length
  const ranges = new Map<string, Range>()
  for (const [lower, upper, gap] of conditions.flatMap(orderingsOf)) {
    const [a, b] = [shiftOf(lower), shiftOf(upper)]
    if (!a || !b || a.column.index < width === b.column.index < width) continue
    const isLeftLower = a.column.index < width
    const [l, r] = isLeftLower ? [a.column, b.column] : [b.column, a.column]
    const times = [l, slot(r.index - width, r)] as const
    const [x, y] = [attributeOf(times[0], left), attributeOf(times[1], right)]
    if (x === undefined || y === undefined) continue
    const id = `${l.index} ${r.index}`
    const range = ranges.get(id) ?? { times, attributes: [x, y], minMs: -Infinity, maxMs: Infinity }
    const distanceMs = a.shiftMs + gap - b.shiftMs
    if (isLeftLower) range.minMs = Math.max(range.minMs, distanceMs)
    else range.maxMs = Math.min(range.maxMs, -distanceMs)
    ranges.set(id, range)
  }
  const costOf = ({ attributes: [x, y], minMs, maxMs }: Range) =>
    maxMs - minMs + spreadOf(x) + spreadOf(y)
  const bounded = [...ranges.values()].filter((range) => costOf(range) < Infinity)
  const [best] = bounded.sort((a, b) => costOf(a) - costOf(b))
  if (best === undefined) return undefined
  const { times, attributes, minMs, maxMs } = best
  const [leftMs, rightMs] = [attributes[0].minLagMs, attributes[1].minLagMs]
  return {
    left: retimed(left, times[0], leftMs),
    right: retimed(right, times[1], rightMs),
    beforeMs: leftMs - rightMs - minMs,
    afterMs: maxMs + rightMs - leftMs,
  }
}
