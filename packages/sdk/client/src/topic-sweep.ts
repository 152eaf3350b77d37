const minSweepSize = 64

/**
 * The size at which a map of topics is next searched for deleted ones, given its size after the
 * last search. Doubling keeps the cost per added topic constant, and needs no timer: a client whose
 * set of topics is small or stable does no such work.
 */
export function nextSweepSize(size: number): number {
  return Math.max(minSweepSize, 2 * size)
}
