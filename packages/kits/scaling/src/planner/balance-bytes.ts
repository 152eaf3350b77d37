/** Evens out disk usage by swapping large replicas for small ones, which preserves the counts. */
import {
  isCopy,
  type Layout,
  type MoveFilter,
  type PlannedBroker,
  type PlannedPartition,
} from './layout.ts'

/** Brokers are balanced if their sizes differ by less than either limit. */
const maxRatio = 1.1
const maxGapBytes = 64 * 2 ** 20
/** Replicas that are closer in size than this are not worth swapping. */
const minSizeRatio = 1.25
const minShiftBytes = 2 ** 20

/**
 * The rounds of swapping, cheapest first. Each pair limits the copies that moving the large and the
 * small replica may add: 1 allows a new copy, 0 only redirects a planned one, and -1 must cancel
 * one. Only the last round thus raises the number of copies.
 */
const budgets = [
  [1, -1],
  [-1, 1],
  [0, 0],
  [1, 1],
] as const

export function balanceBytes(layout: Layout, canMove: MoveFilter): void {
  const within =
    (budget: number): MoveFilter =>
    (partition, from, to) =>
      Number(isCopy(partition, to.nodeId)) - Number(isCopy(partition, from.nodeId)) <= budget &&
      canMove(partition, from, to)
  for (const [large, small] of budgets) {
    while (swapAll(layout, { large: within(large), small: within(small) }) > 0);
  }
}

interface SwapFilters {
  readonly large: MoveFilter
  readonly small: MoveFilter
}

/** Returns the number of swaps. Each narrows a gap, so repeated calls reach 0. */
function swapAll(layout: Layout, filters: SwapFilters): number {
  const ascending = layout.eligible.toSorted((a, b) => a.bytes - b.bytes)
  let swaps = 0
  for (const heavy of ascending.toReversed()) {
    for (const light of ascending) {
      if (isImbalanced(heavy, light)) swaps += swapBetween(layout, [heavy, light], filters)
    }
  }
  return swaps
}

function swapBetween(
  layout: Layout,
  [heavy, light]: readonly [PlannedBroker, PlannedBroker],
  filters: SwapFilters,
): number {
  const smallest = movable(light, heavy, filters.small)
  let swaps = 0
  for (const large of movable(heavy, light, filters.large).reverse()) {
    const small = smallest[swaps]
    if (small === undefined || !isImbalanced(heavy, light)) break
    const shift = sizeOf(large) - sizeOf(small)
    if (shift < minShiftBytes || sizeOf(large) < minSizeRatio * sizeOf(small)) break
    // Shifting half of the gap is ideal, and shifting all of it gains nothing.
    if (shift > 0.75 * (heavy.bytes - light.bytes) || !filters.large(large, heavy, light)) continue
    layout.move(large, heavy.nodeId, light.nodeId)
    layout.move(small, light.nodeId, heavy.nodeId)
    swaps++
  }
  return swaps
}

/** Returns the replicas that can move between two brokers, in ascending order of size. */
function movable(from: PlannedBroker, to: PlannedBroker, canMove: MoveFilter): PlannedPartition[] {
  return [...from.partitions]
    .filter((partition) => canMove(partition, from, to))
    .sort((a, b) => sizeOf(a) - sizeOf(b))
}

function isImbalanced(heavy: PlannedBroker, light: PlannedBroker): boolean {
  return heavy.bytes > maxRatio * light.bytes && heavy.bytes > light.bytes + maxGapBytes
}

function sizeOf({ current }: PlannedPartition): number {
  return current.sizeBytes
}
