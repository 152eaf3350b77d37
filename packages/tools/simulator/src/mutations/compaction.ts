/** Mutations of log compaction (docs/internals/COMPACTION.md). */
import type { Mutation } from './mutation.ts'

const compaction = (name: string) => `packages/server/log/src/compaction/${name}.ts`
const compactionTests = 'packages/server/log/src/compaction/log-compaction.test.ts'

export const compactionMutations: readonly Mutation[] = [
  {
    rule: 'compaction retains the latest record of each key',
    file: compaction('log-compactor'),
    from: '      : dedupeMap.isLatest(log.nextOrdinal++)\n',
    to: '      : !dedupeMap.isLatest(log.nextOrdinal++)\n',
  },
  {
    rule: 'compaction retains records beyond the range of the offset map',
    file: compaction('log-compactor'),
    from: '    if (base + offsetDelta >= log.end) return true\n',
    to: '',
  },
  {
    rule: 'tombstones are retained until their delete horizon',
    file: compaction('log-compactor'),
    from: '(isTombstone && isExpired)',
    to: 'isTombstone',
    detectedBy: compactionTests,
  },
  {
    rule: 'tombstones are retained while a replica is out of sync',
    file: compaction('log-compactor'),
    from: '  if (request.hasLaggingReplica) return false\n',
    to: '',
    detectedBy: compactionTests,
  },
  {
    rule: 'tombstones are retained behind a skipped batch',
    file: compaction('log-compactor'),
    from: '!mayDeleteSkipped && ',
    to: '',
    detectedBy: compactionTests,
  },
  {
    rule: 'a restart compacts a skipped batch against all later records',
    file: 'packages/server/log/src/truncation.ts',
    from: 'uniqueOffset: cleanOffset',
    to: 'cleanOffset',
    detectedBy: compactionTests,
  },
  {
    rule: 'a removed replica counts as out of sync until its log is deleted',
    file: 'packages/server/replicas/src/partitions/partitions.ts',
    from: 'state.removedReplicas.some((nodeId) => brokers.has(nodeId))',
    to: 'false',
    detectedBy: 'packages/server/replicas/src/partitions/partitions.test.ts',
  },
  {
    rule: 'the last batch of a producer is retained even when empty',
    file: compaction('log-compactor'),
    from: '  else if (log.producerBatchOffsets.has(header.baseOffset)) writer.retain(emptiedBatch(header))\n',
    to: '',
    detectedBy: compactionTests,
  },
  {
    rule: 'a gap does not span a leader epoch boundary',
    file: compaction('segment-writer'),
    from: '      gap?.leaderEpoch === leaderEpoch && lastOffset',
    to: '      gap !== undefined && lastOffset',
    detectedBy: compactionTests,
  },
  {
    rule: 'segments are compacted in offset order',
    file: compaction('compaction'),
    from: '    for (const group of groupSegmentsBySize(cleanable, config.segmentBytes)) {\n',
    to: '    for (const group of groupSegmentsBySize(cleanable, config.segmentBytes).toReversed()) {\n',
    detectedBy: compactionTests,
  },
  {
    rule: 'a cleaned segment is durable before the swap',
    file: compaction('segment-writer'),
    from: '    this.#segment.seal()\n    await this.#sync()\n',
    to: '    this.#segment.seal()\n',
  },
  {
    rule: 'the checkpoint advances past a segment before it is replaced',
    file: compaction('compaction'),
    from: '    if (segmentBaseOffset < (group.at(-1) as ClosedSegment).endOffset) return false\n    await checkpoint()\n',
    to: '    if (segmentBaseOffset < 0n) await checkpoint()\n',
  },
  {
    rule: 'a cleaned segment is discarded if its sources were deleted',
    file: compaction('compaction'),
    from: '    if (!this.#containsAll(log, group)) return false\n',
    to: '',
  },
  {
    rule: 'the swap rename is durable before old segments are deleted',
    file: compaction('compaction'),
    from: '    await fileSystem.rename(rewritten.path, swap)\n    await fileSystem.syncDirectory(log.path)\n',
    to: '    await fileSystem.rename(rewritten.path, swap)\n',
    detectedBy: compactionTests,
  },
  {
    rule: 'deletion of old segments is durable before their name is reused',
    file: compaction('compaction'),
    from: '    await fileSystem.syncDirectory(log.path)\n    await fileSystem.rename(swap, path)\n',
    to: '    await fileSystem.rename(swap, path)\n',
    detectedBy: compactionTests,
  },
  {
    rule: 'startup completes an interrupted swap',
    file: compaction('swap-names'),
    from: '    if (range !== null) {\n',
    to: '    if (range !== null && names.length < 0) {\n',
  },
  {
    rule: 'startup syncs the swap rename before deleting old segments',
    file: compaction('swap-names'),
    from: '      await fileSystem.syncDirectory(path)\n      const [from',
    to: '      const [from',
    detectedBy: compactionTests,
  },
  {
    rule: 'reads are retried after a segment swap',
    file: 'packages/server/log/src/log-reader.ts',
    from: '      if (log.replacementCount === replacementCount) return result\n',
    to: '      return result\n',
    detectedBy: 'packages/server/log/src/log-reader.test.ts',
  },
  {
    rule: 'a log is not truncated inside its compacted range',
    file: 'packages/server/log/src/truncation.ts',
    from: '    if (endOffset < log.compactedOffset) return log.logStartOffset\n',
    to: '',
    detectedBy: compactionTests,
  },
]
