/**
 * Mutations of a coordinator's checkpoint, mostly of the rules K1 to K4. The numbered rules are in
 * docs/internals/decisions/0014-checkpoint-coordinator-state.md.
 */
import type { Mutation } from './mutation.ts'

const source = (name: string) => `packages/server/coordinators/src/${name}.ts`
const checkpoint = source('checkpoints/checkpoint')
const checkpointedLog = source('checkpoints/checkpointed-log')
const checksumTree = source('checkpoints/checksum-tree')
const residentState = source('runtime/resident-state')
const detectedBy = source('checkpoints/checkpoint.slow.test')

export const transactionCheckpointMutations: readonly Mutation[] = [
  {
    rule: 'K1: a checkpoint skips aborted records',
    file: checkpointedLog,
    from: ' && aborted.transactionOf(header) === undefined',
    to: '',
  },
  {
    rule: 'K1: a checkpoint stays below the last stable offset',
    file: checkpointedLog,
    from: 'const upTo = replica.lastStableOffset',
    to: 'const upTo = this.highWatermark',
    and: { from: 'return replica.lastStableOffset', to: 'return this.highWatermark' },
  },
  {
    rule: 'K2: only an idle id leaves memory',
    file: residentState,
    from: '      if (!core.isIdle(id)) continue\n',
    to: '',
  },
]

export const groupCheckpointMutations: readonly Mutation[] = [
  {
    rule: 'K2: an id leaves memory only after the checkpoint has passed its last record',
    file: residentState,
    from: 'if (endOffset > checkpoint.offset) {',
    to: 'if (false) {',
  },
  {
    rule: 'a listing includes the ids that have left memory',
    file: source('runtime/coordinator-runtime'),
    from: '      stored = this.#resident.list()\n',
    to: '',
  },
  {
    rule: 'K3: a checkpoint has the id of its log',
    file: checkpoint,
    from: '    logId === log.logId &&\n',
    to: '',
    detectedBy,
  },
  {
    rule: 'K3: a checkpoint lies after the log start offset',
    file: checkpoint,
    from: '    offset > log.logStartOffset &&\n',
    to: '',
    detectedBy,
  },
  {
    rule: 'K3: the log reaches the high watermark of its checkpoint',
    file: checkpoint,
    from: '    highWatermark <= log.logEndOffset &&\n',
    to: '',
    detectedBy,
  },
  {
    rule: 'K3: a checkpoint has the leader epoch of its log',
    file: checkpoint,
    from: '    leaderEpoch === log.epochOf(highWatermark - 1n) &&\n',
    to: '',
    detectedBy,
  },
  {
    rule: 'K3: a checkpoint that compaction has passed is discarded',
    file: checkpoint,
    from: 'log.compactedOffset <= max(offset, compactedOffset)',
    to: 'true',
    detectedBy,
  },
  {
    rule: 'K3: compaction waits for the checkpoint',
    file: 'packages/server/replicas/src/cleanup/compaction-task.ts',
    from: 'log.compactionLimit ?? ',
    to: '',
    detectedBy: 'packages/server/replicas/src/transactions/transactional-log.test.ts',
  },
  {
    rule: 'K4: a read checks the position of the checkpoint',
    file: checkpoint,
    from: 'new ChecksumTree(this.#checkPosition(position, minOffset)?.root)',
    to: 'new ChecksumTree(this.#checkPosition(position, 0n)?.root)',
  },
  {
    rule: 'K4: a bucket has the checksum that the position gives',
    file: checksumTree,
    from: "throw new ChecksumError('A bucket of a coordinator checkpoint is missing or outdated')",
    to: 'return',
    detectedBy,
  },
  {
    rule: 'K4: a state has the checksum that its bucket gives',
    file: checksumTree,
    from: 'checksumOf(state) !== expected',
    to: 'false',
    detectedBy,
  },
  {
    rule: 'K4: a listing has the ids that the position vouches for',
    file: checkpoint,
    from: "sum !== (selection === 'all' ? indexSum : inUseSum)",
    to: 'false',
    detectedBy,
  },
  {
    rule: 'K4: a load checks the position of the checkpoint',
    file: residentState,
    from: "this.list('in-use')",
    to: 'this.scan({ toMs: 0 })',
    detectedBy,
  },
  {
    rule: 'K4: a write expects the previous position',
    file: checkpoint,
    from: 'store.write(writes, expected)',
    to: 'store.write(writes)',
    detectedBy,
  },
]
