/**
 * Writes protobuf fields front to back, for the loops that run once per record. A 64-bit integer is
 * given as two halves, because a bigint would cost more than the rest of its record.
 */
import { copyRange } from '@naru/records'
import { varintSize } from '@naru/rpc'

/** Like the following sizes, includes the tag. */
export function longSize(low: number, high: number): number {
  const bits = high === 0 ? 32 - Math.clz32(low | 1) : 64 - Math.clz32(high)
  return 1 + (((bits + 6) / 7) | 0)
}

/** An absent field has size 0. */
export function rangeSize(start: number, end: number): number {
  return start < 0 ? 0 : 1 + varintSize(end - start) + end - start
}

/** Like the following functions, returns the position after what it has written. */
export function writeRange(
  target: Buffer,
  from: number,
  tag: number,
  source: Buffer,
  start: number,
  end: number,
): number {
  if (start < 0) return from
  target[from] = tag
  return copyRange(source, start, end, target, writeVarint(target, from + 1, end - start))
}

export function writeLong(
  target: Buffer,
  from: number,
  tag: number,
  low: number,
  high: number,
): number {
  target[from] = tag
  let position = from + 1
  let rest = low
  for (let upper = high; upper !== 0; upper >>>= 7) {
    target[position++] = rest | 0x80
    rest = (rest >>> 7) | (upper << 25)
  }
  return writeVarint(target, position, rest)
}

/** `value` counts as unsigned. */
export function writeVarint(target: Buffer, from: number, value: number): number {
  let position = from
  let rest = value
  for (; (rest & ~0x7f) !== 0; rest >>>= 7) target[position++] = rest | 0x80
  target[position++] = rest
  return position
}
