/** Compares what a writer of numbered records was acknowledged with what a reader finds. */

export interface NumberedRecord {
  readonly partition: number
  readonly offset: number
  /** Rises with each write to the partition. */
  readonly sequence: number
}

/**
 * Describes each acknowledged record that is not at its offset, and each stored record that is
 * repeated or out of order. A stored record needs no acknowledgement, which may have been lost.
 */
export function violationsOf(
  acknowledged: readonly NumberedRecord[],
  stored: readonly NumberedRecord[],
): string[] {
  const describe = ({ partition, offset, sequence }: NumberedRecord) =>
    `record ${sequence} at ${partition}@${offset}`
  const found = new Set(stored.map(describe))
  const lost = acknowledged.map(describe).filter((record) => !found.has(record))
  const violations = lost.map((record) => `${record} is lost`)
  const latest = new Map<number, number>()
  for (const record of stored) {
    const previous = latest.get(record.partition) ?? -1
    if (!(record.sequence > previous)) violations.push(`${describe(record)} follows ${previous}`)
    latest.set(record.partition, record.sequence)
  }
  return violations
}
