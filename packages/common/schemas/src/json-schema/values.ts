import { type Json, type JsonNumber, printJson } from '../json.ts'
import type { Budget } from '../limits.ts'

/** An identity that is equal for values that JSON Schema considers equal, such as `1` and `1.0`. */
export function identityOf(value: Json, budget: Budget): string {
  const identity = printJson(value, { sortKeys: true, number: shortestText })
  budget.spend(1 + identity.length / 4)
  return identity
}

/** Scales two numbers to integers by the same power of ten, for exact arithmetic. */
export function onCommonScale(a: JsonNumber, b: JsonNumber, budget: Budget): [bigint, bigint] {
  const [left, right] = [decimal(a), decimal(b)]
  const shift = left.exponent - right.exponent
  budget.spend(4 + (Math.abs(shift) + a.text.length + b.text.length) / 8)
  return [
    BigInt(left.digits) * 10n ** BigInt(Math.max(shift, 0)),
    BigInt(right.digits) * 10n ** BigInt(Math.max(-shift, 0)),
  ]
}

function shortestText(value: JsonNumber): string {
  const { digits, exponent } = decimal(value)
  return exponent >= 0 && exponent < 20 ? digits + '0'.repeat(exponent) : `${digits}e${exponent}`
}

function decimal({ text }: JsonNumber): { digits: string; exponent: number } {
  const [mantissa = '', exponent = '0'] = text.split(/e/i)
  const [whole = '', fraction = ''] = mantissa.split('.')
  const all = (whole + fraction).replace(/^(-?)0+/, '$1')
  const digits = /^.*[1-9]/.exec(all)?.[0]
  if (digits === undefined) return { digits: '0', exponent: 0 }
  return { digits, exponent: Number(exponent) - fraction.length + all.length - digits.length }
}
