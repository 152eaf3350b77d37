import { Decimal } from '@naru/data'
import { type Json, Numeral } from './cases.ts'

export function isObject(value: Json | undefined): value is Record<string, Json> {
  return (
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    !(value instanceof Numeral)
  )
}

function scaleOf(text: string): number {
  const [, fraction = '', exponent = 0] = /^[^.e]*(?:\.(\d*))?(?:e(.*))?$/i.exec(text) ?? []
  return fraction.length - Number(exponent)
}

function numbersMatch(expected: Json, { kind, text }: Numeral, isExact: boolean): boolean {
  const isDecimal = kind === 'decimal' && isExact
  const isNumeric = expected instanceof Numeral || (isDecimal && typeof expected === 'string')
  if (!isNumeric || Number.isNaN(Number(expected))) return expected === text
  const wanted = new Decimal(String(expected))
  if (kind === 'integer') return wanted.trunc().equals(text)
  if (isDecimal) return wanted.equals(text) && scaleOf(String(expected)) === scaleOf(text)
  return Math.abs(Number(expected) - Number(text)) < 1e-6
}

/** @param isExact False compares decimals like doubles. */
export function matches(expected: Json, actual: Json, isExact = true): boolean {
  if (actual instanceof Numeral) return numbersMatch(expected, actual, isExact)
  if (Array.isArray(actual)) {
    return (
      Array.isArray(expected) &&
      expected.length === actual.length &&
      expected.every((item, index) => matches(item, actual[index] ?? null, isExact))
    )
  }
  if (!isObject(actual) || !isObject(expected)) return expected === actual
  const field = (name: string) =>
    actual[Object.hasOwn(actual, name) ? name : name.toUpperCase()] ?? null
  return (
    Object.keys(expected).length === Object.keys(actual).length &&
    Object.entries(expected).every(([name, item]) => matches(item, field(name), isExact))
  )
}
