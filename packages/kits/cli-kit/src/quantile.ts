/** Returns the given quantile (0.5 is the median), or undefined if `values` is empty. */
export function quantile(values: readonly number[], fraction: number): number | undefined {
  return values.toSorted((a, b) => a - b)[Math.ceil(fraction * values.length) - 1]
}
