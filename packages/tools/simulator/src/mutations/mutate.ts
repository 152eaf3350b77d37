import type { Mutation } from './mutation.ts'

/** Applies a mutation to its file's text. Throws unless each `from` occurs exactly once. */
export function mutate(text: string, mutation: Mutation): string {
  const edits = mutation.and === undefined ? [mutation] : [mutation, mutation.and]
  return edits.reduce((changed, { from, to }) => {
    const parts = changed.split(from)
    if (parts.length !== 2) {
      throw new Error(
        `Mutation "${mutation.rule}" must match ${mutation.file} once, got ${parts.length - 1} matches`,
      )
    }
    return parts.join(to)
  }, text)
}
