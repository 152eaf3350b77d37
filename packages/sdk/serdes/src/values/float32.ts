/** Conversions between decimal text and 32-bit floats. */
import { Decimal, type Numeric } from './decimal.ts'

/** The float that would follow the largest one. IEEE 754 rounds to it, and then overflows. */
const overflow = 2 ** 128
const minNormal = 2 ** -126

/**
 * Rounds a decimal to the nearest float, with ties to even, like Java's `Float.parseFloat`.
 * `Math.fround(Number(text))` rounds twice, and is one bit off for 7.038531e-26.
 *
 * @param decimal Text has the syntax of `Number`. A `number` stands for its shortest text, as it
 *   does in parsed JSON. To narrow a real double, use `Math.fround`.
 */
export function parseFloat32(decimal: string | Numeric): number {
  const double = Number(decimal)
  const float = Math.fround(double)
  if (float === double || !(Math.abs(double) < overflow)) return float
  // Every midpoint of two floats is a double, so the first rounding can reach one but not cross it.
  const nearest = Number.isFinite(float) ? float : Math.sign(float) * overflow
  const neighbor = 2 * double - nearest
  if (Math.fround(neighbor) !== neighbor) return float
  // A midpoint is a multiple of 2^-150. Unlike `BigInt`, `Decimal` parses in linear time.
  const midpoint = `${BigInt(double * 2 ** 150) * 5n ** 150n}e-150`
  const side = new Decimal(String(decimal).trim()).comparedTo(midpoint)
  return side === Math.sign(neighbor - nearest) ? neighbor : float
}

/**
 * Rounds to a float, and returns the number with the fewest digits that identifies it: 0.1 for
 * 0.10000000149.
 *
 * The result identifies the float both as text and as a double, because many readers go through a
 * double. So 7.038531e-26, which Java prints, is never returned: the two readings differ.
 */
export function shortestFloat32(value: number): number {
  const float = Math.fround(value)
  if (float === 0) return float
  // Up to six digits survive in a normal float, and trailing zeros vanish. A subnormal one can need
  // fewer, but Java prints at least two: 1.4E-45.
  for (let digits = Math.abs(float) < minNormal ? 2 : 6; digits <= 9; digits++) {
    const candidate = Number(float.toPrecision(digits))
    if (Math.fround(candidate) === float && parseFloat32(candidate) === float) return candidate
  }
  return float
}
