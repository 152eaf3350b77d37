/** Checks a restored cluster against what the demo wrote, not against the report of the restore. */

/** What a cluster has of the demo's data. */
export interface Contents {
  /** The values by partition, each at the index of its offset. */
  readonly records: readonly (readonly (string | undefined)[])[]
  readonly schema: string | undefined
  /** The group's committed offsets, by partition. */
  readonly positions: readonly (number | undefined)[]
}

export interface Expectation extends Contents {
  /** The number of records in each partition that were in the bucket before the disaster. */
  readonly uploadedCount: number
  /** The end offsets that the restore has reported. */
  readonly reportedEnds: readonly number[]
}

/** Returns the violations. Each partition must be a prefix of the original with all uploads. */
export function auditRestore(expected: Expectation, actual: Contents): string[] {
  const problems = expected.records.flatMap((written, partition) => {
    const restored = actual.records[partition] ?? []
    const { length } = restored
    const wrong = restored.findIndex(
      (value, offset) => value === undefined || value !== written[offset],
    )
    const committed = expected.positions[partition]
    const position = committed === undefined ? undefined : Math.min(committed, length)
    const reported = expected.reportedEnds[partition]
    return [
      length < expected.uploadedCount &&
        `has ${length} of ${expected.uploadedCount} uploaded records`,
      wrong >= 0 && `has a wrong record at offset ${wrong}`,
      length !== reported && `ends at ${length}, but ${reported} was reported`,
      actual.positions[partition] !== position &&
        `has the group at ${actual.positions[partition]}, expected ${position}`,
    ].flatMap((problem) => (problem ? `partition ${partition} ${problem}` : []))
  })
  if (actual.schema !== expected.schema) problems.push(`the schema is ${actual.schema}`)
  return problems
}
