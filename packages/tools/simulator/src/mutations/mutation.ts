/** A source edit that removes a correctness rule, to verify that the tests detect it. */
export interface Mutation extends Edit {
  readonly rule: string
  /** Path relative to the repository root. */
  readonly file: string
  /** A second edit to apply to the same file. */
  readonly and?: Edit
  /** Path of the tests that detect the mutation, if no simulation does. */
  readonly detectedBy?: string
}

export interface Edit {
  /** Must occur exactly once in the file. */
  readonly from: string
  readonly to: string
}
