import type { Budget } from '../limits.ts'

/**
 * A maximum bipartite matching by augmenting paths (Kuhn's algorithm), as a map from right to left.
 * Edges are tested lazily, so two lists in the same order take linear time.
 */
export function maximumMatching<T>(
  left: readonly T[],
  right: readonly T[],
  isEdge: (left: T, right: T) => boolean,
  budget: Budget,
): Map<T, T> {
  const partners = new Map<T, T>()
  const free = new Set(right)

  function augment(item: T, visited: Set<T>): boolean {
    const canVacate = ([matched, partner]: [T, T]) => {
      budget.spend()
      if (visited.has(matched) || !isEdge(item, matched)) return false
      return budget.nested(() => augment(partner, visited.add(matched)))
    }
    const match =
      free.values().find((other) => isEdge(item, other)) ?? partners.entries().find(canVacate)?.[0]
    if (match === undefined) return false
    free.delete(match)
    partners.set(match, item)
    return true
  }

  for (const item of left) if (free.size > 0) augment(item, new Set())
  return partners
}
