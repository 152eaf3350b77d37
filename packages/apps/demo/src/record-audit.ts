/** Compares consumed records with acknowledged ones. Assumes a single producer. */
export interface RecordAudit {
  /** Acknowledged but never read. */
  readonly lost: readonly number[]
  readonly duplicated: readonly number[]
  /** Read after a record that was sent later. */
  readonly outOfOrder: readonly number[]
}

/** Record `n` is in partition `n % partitions`, and is ordered only within it. */
export function auditRecords(
  acknowledged: readonly number[],
  read: readonly number[],
  partitions = 1,
): RecordAudit {
  const seen = new Set<number>()
  const duplicated: number[] = []
  const outOfOrder: number[] = []
  const lastByPartition = new Map<number, number>()
  for (const number of read) {
    const last = lastByPartition.get(number % partitions) ?? -1
    if (seen.has(number)) duplicated.push(number)
    else if (number < last) outOfOrder.push(number)
    seen.add(number)
    lastByPartition.set(number % partitions, Math.max(last, number))
  }
  return { lost: acknowledged.filter((number) => !seen.has(number)), duplicated, outOfOrder }
}

/** Returns the union of the findings of two audits, in ascending order. */
export function mergeAudits(first: RecordAudit, second: RecordAudit): RecordAudit {
  const merged = (kind: keyof RecordAudit) =>
    [...new Set([...first[kind], ...second[kind]])].sort((a, b) => a - b)
  return {
    lost: merged('lost'),
    duplicated: merged('duplicated'),
    outOfOrder: merged('outOfOrder'),
  }
}
