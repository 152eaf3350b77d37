/** Every part of a comparison is a value or an error, so that unknown never looks like empty. */
import { abortable } from '@naru/async'
import { asError, type Result } from '@naru/client/internal'

export type { Result }

/** The value, or undefined if it is unknown. */
export function known<T>(result: T): Exclude<T, Error> | undefined {
  return result instanceof Error ? undefined : (result as Exclude<T, Error>)
}

/** The value. Throws the error if it is unknown. */
export function required<T>(result: T): Exclude<T, Error> {
  if (result instanceof Error) throw result
  return result as Exclude<T, Error>
}

/** The entry of a map that may be unknown. Undefined means that the entry does not exist. */
export function lookUp<T>(map: Result<ReadonlyMap<string, T>>, key: string): Result<T | undefined> {
  return map instanceof Error ? map : map.get(key)
}

/** Never rejects, and stops waiting when `signal` aborts. */
export function settle<T>(work: Promise<T>, signal?: AbortSignal): Promise<Result<T>> {
  return abortable(work, signal && AbortSignal.any([signal])).catch(asError)
}

/** Pairs the items of a bulk operation with its results. */
export function zip<Item, T>(items: readonly Item[], results: readonly T[]): [Item, T][] {
  return items.map((item, at) => [item, results[at] as T])
}
