/** Compares consumed records with acknowledged ones. Assumes a single producer and partition. */
export interface RecordAudit {
  /** Acknowledged but never read. */
  readonly lost: readonly number[]
  readonly duplicated: readonly number[]
  /** Read after a record that was sent later. */
  readonly outOfOrder: readonly number[]
}

export function auditRecords(
  acknowledged: readonly number[],
  read: readonly number[],
): RecordAudit {
  const seen = new Set<number>()
  const duplicated: number[] = []
  const outOfOrder: number[] = []
  let last = -1
  for (const number of read) {
    if (seen.has(number)) duplicated.push(number)
    else if (number < last) outOfOrder.push(number)
    seen.add(number)
    last = Math.max(last, number)
  }
  return { lost: acknowledged.filter((number) => !seen.has(number)), duplicated, outOfOrder }
}

/** Returns the union of the findings of two audits. */
export function mergeAudits(first: RecordAudit, second: RecordAudit): RecordAudit {
  const merged = (kind: keyof RecordAudit) => [...new Set([...first[kind], ...second[kind]])]
  return {
    lost: merged('lost'),
    duplicated: merged('duplicated'),
    outOfOrder: merged('outOfOrder'),
  }
}
