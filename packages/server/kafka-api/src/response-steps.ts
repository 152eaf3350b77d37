/** Divides the work on a large response into steps, for `BatchExecutor`. */
import type { ArrayBuilder } from '@naru/protocol'

/** The topics, partitions or ACLs that are visited without a pause: a few milliseconds of work. */
const entriesPerStep = 1_000

/** Returns a function that counts entries, and returns whether it is time for a pause. */
export function stepCounter(): (count?: number) => boolean {
  let entries = 0
  return (count = 1) => {
    entries += count
    if (entries < entriesPerStep) return false
    entries = 0
    return true
  }
}

/** Encodes an array ahead, so that writing the response only copies its bytes. */
export function* encodeInSteps<T>(
  builder: ArrayBuilder<T>,
  elements: Iterable<T>,
): Generator<void, T[]> {
  const isStepDone = stepCounter()
  for (const element of elements) {
    builder.push(element)
    if (isStepDone()) yield
  }
  return builder.values
}
