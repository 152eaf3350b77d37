/**
 * Adds doubles without rounding, so that a sum does not depend on the order of its rows. What one
 * addition rounds off is itself a double, and is kept as a further *partial sum* (Shewchuk,
 * "Adaptive Precision Floating-Point Arithmetic", 1997). Two or three are typical.
 */

/** A double, or several whose bits do not overlap, the smallest first. Overflow is permanent. */
export type PartialSums = number | readonly number[]

/** What rounding has removed from `sum`, which is `a + b`. */
const errorOf = (a: number, b: number, sum: number) =>
  Math.abs(a) < Math.abs(b) ? a - (sum - b) : b - (sum - a)

function plusDouble(sums: PartialSums, value: number): PartialSums {
  if (typeof sums === 'number') {
    const total = sums + value
    const error = errorOf(sums, value, total)
    return error === 0 || !Number.isFinite(total) ? total : [error, total]
  }
  const next: number[] = []
  let carry = value
  for (const part of sums) {
    const total = carry + part
    const error = errorOf(carry, part, total)
    if (error !== 0) next.push(error)
    carry = total
  }
  if (next.length === 0 || !Number.isFinite(carry)) return carry
  if (carry !== 0) next.push(carry)
  return next
}

export const plus = (a: PartialSums, b: PartialSums): PartialSums =>
  typeof b === 'number' ? plusDouble(a, b) : b.reduce(plusDouble, a)

/** The double that is nearest to the sum. */
export function nearest(sums: PartialSums): number {
  if (typeof sums === 'number') return sums
  let total = 0
  for (let index = sums.length - 1; index >= 0; index--) {
    const [before, part] = [total, sums[index] as number]
    total = before + part
    const error = errorOf(before, part, total)
    if (error === 0) continue
    // The smaller parts matter only if they break a tie.
    const neighbor = total + 2 * error
    const isTie = neighbor - total === 2 * error
    return isTie && Math.sign(sums[index - 1] ?? 0) === Math.sign(error) ? neighbor : total
  }
  return total
}

/** Two doubles of at most 26 bits, whose products are exact (Dekker, 1971). */
function halvesOf(value: number): [number, number] {
  const scaled = value * (2 ** 27 + 1)
  const high = scaled - (scaled - value)
  return [high, value - high]
}

/** Corrects the quotient by its remainder, so that the mean of a constant is that constant. */
export function mean(sums: PartialSums, count: number): number {
  const estimate = nearest(sums) / count
  const [[a, b], [c, d]] = [halvesOf(-estimate), halvesOf(count)]
  const remainder = nearest(plus(sums, [a * c, b * c, a * d, b * d]))
  return Number.isFinite(remainder) ? estimate + remainder / count : estimate
}
