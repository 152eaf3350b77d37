import { invalid } from './limits.ts'

export function getOrCreate<K, V>(map: Map<K, V>, key: K, create: () => V): V {
  if (!map.has(key)) map.set(key, create())
  return map.get(key) as V
}

/** A stable sort that does not depend on the locale. */
export function sortedBy<T>(items: Iterable<T>, key: (item: T) => string | number): T[] {
  return [...items].sort((a, b) => Number(key(a) > key(b)) - Number(key(a) < key(b)))
}

export function indexBy<K, T>(items: readonly T[], key: (item: T) => K): Map<K, T> {
  return new Map(items.map((item) => [key(item), item]))
}

/** A full outer join. */
export function* join<K, V>(
  left: ReadonlyMap<K, V>,
  right: ReadonlyMap<K, V>,
): Generator<[K, V | undefined, V | undefined]> {
  for (const [key, value] of left) yield [key, value, right.get(key)]
  for (const [key, value] of right) if (!left.has(key)) yield [key, undefined, value]
}

export function checkUnique<T>(values: Iterable<T>, subject: string, owner: string): Set<T> {
  const seen = new Set<T>()
  for (const value of values) {
    if (seen.has(value)) invalid(`Duplicate ${subject} ${value} in ${owner}`)
    seen.add(value)
  }
  return seen
}
