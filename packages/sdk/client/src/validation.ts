/** Checks of options that the type system cannot enforce for JavaScript callers. */
import { NaruError } from './errors.ts'

export function invalidValue(name: string, expectation: string, value: unknown): NaruError {
  return new NaruError('NARU_INVALID', `${name} must be ${expectation}, got ${String(value)}`)
}

export function requireAtLeast(name: string, value: number, min: number): void {
  if (!(value >= min)) throw invalidValue(name, `>= ${min}`, value)
}

/** Accepts undefined, which selects the default. */
export function requireOneOf<T>(name: string, value: T | undefined, choices: readonly T[]): void {
  if (value !== undefined && !choices.includes(value))
    throw invalidValue(name, choices.join(' or '), value)
}
