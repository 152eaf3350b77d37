/** Mutations of the guards that keep remote reads correct, bounded and fair. */
import type { Mutation } from './mutation.ts'

const reads = 'packages/server/tiering/src/reads'
const readAheadTests = `${reads}/read-ahead.slow.test.ts`
const budgetTests = `${reads}/read-budget.test.ts`

export const remoteReadMutations: readonly Mutation[] = [
  {
    rule: 'Remote reads: a read that races with a merge continues from the new manifest',
    file: `${reads}/remote-log-reader.ts`,
    from: 'if (source.manifest !== manifest) return superseded',
    to: '',
    detectedBy: readAheadTests,
  },
  {
    rule: 'Remote reads: a reader gives up the blocks of the partitions that it has left',
    file: `${reads}/read-stream.ts`,
    from: 'reader.releaseUnreadBlocks()',
    to: '',
    detectedBy: readAheadTests,
  },
  {
    rule: 'Remote reads: a reader stays within its share',
    file: `${reads}/read-budget.ts`,
    from: 'own + amount <= limit * fraction',
    to: 'own + amount <= limit',
    detectedBy: budgetTests,
  },
  {
    rule: 'Remote reads: blocks that are never read do not starve other readers',
    file: `${reads}/read-budget.ts`,
    from: 'else if (!this.#revokeOne()) {',
    to: 'else {',
    detectedBy: budgetTests,
  },
]
