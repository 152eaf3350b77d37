/** The first index in `[0, length)` at which a monotonic `predicate` holds, or else `length`. */
export function firstIndexWhere(length: number, predicate: (index: number) => boolean): number {
  let low = 0
  let high = length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (predicate(middle)) high = middle
    else low = middle + 1
  }
  return low
}
