/** Checks the committed output of a processor whose input is the numbers 0, 1, 2 and so on. */

export interface OutputRecord {
  readonly partition: number
  readonly value: string | null
}

/** The number `n` is in partition `n % partitions` of the input, and of its copy. */
export const partitions = 3

/** Describes the first anomaly, if any. */
export type OutputCheck = (output: readonly OutputRecord[], inputs: number) => string | undefined

/** Every partition must equal its input partition. */
export const checkCopy: OutputCheck = (output, inputs) => {
  const next = new Map<number, number>()
  for (const { partition, value } of output) {
    const expected = next.get(partition) ?? partition
    if (value !== String(expected)) return `expected ${expected}, got ${value}`
    next.set(partition, expected + partitions)
  }
  return checkLength(output, inputs)
}

/** Every number must appear once, with the running count for its last digit. */
export const checkCounts: OutputCheck = (output, inputs) => {
  const remaining = new Set(Array.from({ length: inputs }, (_, number) => String(number)))
  const counts = new Map<string, number>()
  for (const { value } of output) {
    const [number = '', count] = String(value).split(' ')
    if (!remaining.delete(number)) return `${number} is a duplicate or was never committed`
    const digit = number.slice(-1)
    const expected = (counts.get(digit) ?? 0) + 1
    if (count !== String(expected)) return `expected count ${expected} at ${number}, got ${count}`
    counts.set(digit, expected)
  }
  return checkLength(output, inputs)
}

const checkLength: OutputCheck = ({ length }, inputs) =>
  length === inputs ? undefined : `expected ${inputs} records, got ${length}`
