/** `Math.min` and `Math.max` do not accept bigints. */
export function min(a: bigint, b: bigint): bigint {
  return a < b ? a : b
}

export function max(a: bigint, b: bigint): bigint {
  return a > b ? a : b
}

export function clamp(value: bigint, lowerBound: bigint, upperBound: bigint): bigint {
  return value < lowerBound ? lowerBound : min(value, upperBound)
}
