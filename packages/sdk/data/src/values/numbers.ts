import type { Decimal } from '@naru/serdes'
import { decimalToBytes, maxDigits, mismatch, shortestFloat32 } from '@naru/serdes/internal'

/**
 * Encodes `decimal * 10^scale` as big-endian two's complement, in as few bytes as possible.
 *
 * @throws TypeError if that is not an integer. The value is never rounded.
 */
export function toUnscaledBytes(decimal: Decimal, scale: number): Buffer {
  const shifted = scale < 0 ? decimal.times(`1e${scale}`) : decimal
  checkScale(shifted, Math.max(scale, 0))
  return decimalToBytes(shifted, { precision: 2 * maxDigits, scale: Math.max(scale, 0) })
}

/**
 * Formats a decimal in plain notation, with `scale` fraction digits.
 *
 * @throws TypeError if it has more fraction digits. The value is never rounded.
 */
export function formatDecimal(decimal: Decimal, scale: number): string {
  checkScale(decimal, Math.max(scale, 0))
  return decimal.toFixed(Math.max(scale, 0))
}

function checkScale(decimal: Decimal, scale: number): void {
  if (!(decimal.decimalPlaces() <= scale)) throw mismatch(`a decimal of scale ${scale}`, decimal)
}

/** Formats like Java's `Double.toString`: `1.0`, `1.5E10`. */
export function formatFloat64(value: number): string {
  const magnitude = Math.abs(value)
  if (magnitude >= 1e-3 && magnitude < 1e7)
    return Number.isInteger(value) ? `${value}.0` : `${value}`
  if (value === 0) return Object.is(value, 0) ? '0.0' : '-0.0'
  if (!Number.isFinite(value)) return `${value}`
  const [digits = '', exponent] = value.toExponential().split('e')
  return `${digits}${digits.includes('.') ? '' : '.0'}E${Number(exponent)}`
}

/** Formats like Java's `Float.toString`, with the digits of `shortestFloat32`. */
export function formatFloat32(value: number): string {
  return formatFloat64(shortestFloat32(value))
}
