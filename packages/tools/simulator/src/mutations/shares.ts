/** Mutations of the delivery, the state and the dead letters of share groups. */
import type { Mutation } from './mutation.ts'

const core = (name: string) => `packages/core/share-partition/src/${name}.ts`
const leader = (name: string) => `packages/server/shares/src/leader/${name}.ts`

export const shareMutations: readonly Mutation[] = [
  {
    rule: 'an acknowledgement is confirmed only once it is committed',
    file: leader('share-partitions'),
    from: 'await outcome?.writer.commit()',
    to: 'outcome?.writer.schedule()',
  },
  {
    rule: 'records are sent only after a later snapshot is committed',
    file: leader('share-fetch'),
    from: '(await delivery.writer.commit(timeLeftMs())) !== undefined',
    to: 'delivery.writer.schedule()',
  },
  {
    rule: 'a deposed leader cannot load the share state',
    file: core('state/share-coordinator'),
    from: ': validateLeaderEpoch(stored, leaderEpoch)',
    to: ': undefined',
    detectedBy: 'packages/core/share-partition/src/state',
  },
  {
    rule: 'only the latest load can write the share state',
    file: core('state/share-coordinator'),
    from: 'stored?.stateEpoch === stateEpoch',
    to: 'stored !== undefined',
  },
  {
    rule: 'a delayed write does not replace a later snapshot',
    file: core('state/share-coordinator'),
    from: 'isCurrent && sequence > stored.sequence',
    to: 'isCurrent',
    detectedBy: 'packages/core/share-partition/src/state',
  },
  {
    rule: 'only the holder of a record can acknowledge it',
    file: core('share-partition'),
    from: 'if (range.memberId !== memberId) return',
    to: 'if (range.memberId === undefined) return',
  },
  {
    rule: 'a late acknowledgement of a finished record fails',
    file: core('share-partition'),
    from: 'min(this.startOffset, this.#recent.endOfRepeat(memberId, acknowledgement))',
    to: 'this.startOffset',
  },
  {
    rule: 'the records that replace those lost in an unclean election are delivered',
    file: core('log-lineage'),
    from: 'return min(limit, end.endOffset)',
    to: 'return limit',
  },
  {
    rule: 'the share state is checked against earlier leader epochs too',
    file: core('log-lineage'),
    from: 'end.epoch === epoch || startOffset === limit',
    to: 'true',
  },
  {
    rule: 'a delayed offset reset does not replace later share state',
    file: core('state/share-coordinator'),
    from: ' ? outdated : undefined',
    to: ' ? undefined : undefined',
    detectedBy: 'packages/core/share-partition/src/state',
  },
  {
    rule: 'an acquired record is not acquired again',
    file: core('acquisition'),
    from: "return state === 'available' &&",
    to: "return state !== 'archiving' &&",
  },
  {
    rule: 'a renewal extends the lock',
    file: core('share-partition'),
    from: "'renew') range.lockDeadlineMs = time.nowMs + this.settings.lockDurationMs",
    to: "'renew') range.lockDeadlineMs += 0",
    detectedBy: 'packages/core/share-partition/src/share-partition.test.ts',
  },
  {
    rule: 'a record waits for the earlier ones with its key',
    file: core('acquisition'),
    from: "      if (this.#unfinishedKeys.has(keyHash)) return 'waiting'\n",
    to: '',
  },
  {
    rule: 'a released record waits for its backoff',
    file: core('share-partition'),
    from: '    if (delayMs > 0) range.notBeforeMs = timestampMs + delayMs\n',
    to: '',
  },
  {
    rule: 'a delayed record waits for its time',
    file: leader('log-read'),
    from: 'return dueMs > timestampMs ? dueMs : undefined',
    to: 'return undefined',
  },
  {
    rule: 'a record is archived only after its dead letter is committed',
    file: leader('archiver'),
    from: '    const lastWritten =\n',
    to: '    archive(ranges)\n    const lastWritten =\n',
  },
  {
    rule: 'a released record that compaction has removed is finished',
    file: core('share-partition'),
    from: '    for (const gap of gapsOf(read)) if (this.#forget(gap)) hasChanged = true\n',
    to: '',
  },
  {
    rule: 'the start offset passes markers and aborted batches',
    file: core('share-partition'),
    from: '      this.#endOffset = max(this.#endOffset, read.endOffset)\n',
    to: '',
  },
  {
    rule: 'the start offset passes deleted records',
    file: leader('delivery'),
    from: '    failFast(() => partition.advanceLogStart(view.logStartOffset))\n',
    to: '',
  },
  {
    rule: 'a read_committed share group skips aborted batches',
    file: leader('log-read'),
    from: ' && !aborted.transactionOf(header)',
    to: '',
  },
  {
    rule: 'the end of a share session releases its records',
    file: leader('share-partitions'),
    from: 'delivery?.releaseMember(session.owner)',
    to: 'false',
  },
]
