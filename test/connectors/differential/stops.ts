/** The reasons for which a copy may stop are those that the reference lists. */
import { readFileSync } from 'node:fs'
import type { Case } from './subject.ts'

const page = 'docs/reference/connectors/relational.md'

const section = readFileSync(new URL(`../../../${page}`, import.meta.url), 'utf8')
  .split(/^## /m)
  .find((text) => text.startsWith('Reasons to stop'))

/** The code spans in the first column of its table. */
export const listedReasons = [...(section ?? '').matchAll(/^\| (`.*?`) \|/gm)].flatMap(([, cell]) =>
  [...(cell ?? '').matchAll(/`([^`]+)`/g)].map(([, text]) => text as string),
)

export const reasonOf = (stop: string) => listedReasons.find((text) => stop.includes(text))

/** Describes why a case must not have stopped like this. */
export function objectionTo(
  stop: string,
  { predictedRejection, features }: Case,
): string | undefined {
  const reason = reasonOf(stop)
  if (reason === undefined) return `it stopped for a reason that ${page} does not list: ${stop}`
  const hasOwnKeys = features.has('second key') || features.has('key change of case only')
  const isUnexpected =
    (reason === 'Cannot process' && predictedRejection === undefined) ||
    (reason === 'Cannot copy' && !(hasOwnKeys && features.has('existing copy')))
  return isUnexpected ? `a valid record was rejected: ${stop}` : undefined
}
