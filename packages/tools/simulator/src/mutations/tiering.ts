/** Mutations of the fencing and deletion guards of tiered storage. */
import type { Mutation } from './mutation.ts'
import { remoteReadMutations } from './remote-reads.ts'

const core = (name: string) => `packages/core/remote-log/src/${name}.ts`
const leader = (name: string) => `packages/server/tiering/src/leader/${name}.ts`
const replicas = (name: string) => `packages/server/replicas/src/${name}.ts`
const leaderTests = 'packages/server/tiering/src/leader'
const startOffsetTests = 'packages/core/metadata/src/topics/remote-start-offsets.test.ts'
const shared = (name: string) => `packages/server/tiering/src/shared/${name}.ts`
const sharedTests = 'packages/server/tiering/src/shared'
const runTests = 'packages/core/remote-log/src/shared-runs.test.ts'

const sharedObjectMutations: readonly Mutation[] = [
  {
    rule: 'S1: a leader starts again after the loss of an object',
    file: shared('partition-runs'),
    from: 'end.base.lossCount === this.#options.shared?.lossCount',
    to: 'true',
    detectedBy: sharedTests,
  },
  {
    rule: 'S2: a fold skips no offset',
    file: core('shared-runs'),
    from: 'span.baseOffset > endOffset || ',
    to: '',
    detectedBy: runTests,
  },
  {
    rule: 'S2: a fold does not mix two histories',
    file: core('shared-runs'),
    from: 'epoch === lastEpoch ||',
    to: 'true ||',
    detectedBy: runTests,
  },
  {
    rule: 'S3: an unclean leader folds before it leads',
    file: leader('manifest-writer'),
    from: '(isFirst || found',
    to: '(found',
    detectedBy: sharedTests,
  },
  {
    rule: 'S3: the runs of an earlier owner are folded before a claim',
    file: leader('manifest-writer'),
    from: 'found.ownerEpoch < ownerEpoch',
    to: 'false',
    detectedBy: sharedTests,
  },
  {
    rule: 'S3: the runs of a deposed leader are void',
    file: core('shared-runs'),
    from: 'span.leaderEpoch >= manifest.minRunEpoch',
    to: 'true',
    detectedBy: runTests,
  },
  {
    rule: 'S3: a cluster that was replaced uploads no object',
    file: shared('shared-uploads'),
    from: 'await bucket.verify()',
    to: '',
    detectedBy: sharedTests,
  },
  {
    rule: 'S4: an object stays while a partition needs it',
    file: shared('shared-object-deleter'),
    from: '!needed.has(key)',
    to: 'true',
    detectedBy: sharedTests,
  },
  {
    rule: 'S5: an object is uploaded only with a recorded stamp',
    file: shared('shared-uploads'),
    from: 'if (stamp < 0n) return false',
    to: '',
    detectedBy: sharedTests,
  },
  {
    rule: 'S5: disks that lack a stamp are held',
    file: 'packages/server/tiering/src/cluster-bucket.ts',
    from: 'last.stamp > metadata.image.backupStamp',
    to: 'false',
    detectedBy: sharedTests,
  },
]

export const tieringMutations: readonly Mutation[] = [
  ...sharedObjectMutations,
  ...remoteReadMutations,
  {
    rule: 'T2: a deposed leader cannot claim the manifest',
    file: 'packages/core/remote-log/src/claims.ts',
    from: 'found.leaderEpoch > leaderEpoch',
    to: 'false',
    detectedBy: leaderTests,
  },
  {
    rule: 'T2: the old cluster cannot claim a restored manifest',
    file: 'packages/core/remote-log/src/claims.ts',
    from: 'found.ownerEpoch > ownerEpoch',
    to: 'false',
    detectedBy: leaderTests,
  },
  {
    rule: 'T2: a manifest write is conditional on the claimed version',
    file: leader('manifest-writer'),
    from: 'await this.#write(manifest, this.#version)',
    to: 'await this.#write(manifest, (await this.#options.objects.readManifest())?.version)',
    detectedBy: leaderTests,
  },
  {
    rule: 'T2: a lost manifest is not replaced by an empty one',
    file: leader('manifest-writer'),
    from: 'parseObjectName(name) !== undefined',
    to: 'parseObjectName(name) === null',
    detectedBy: leaderTests,
  },
  {
    rule: 'T2: the first leader after a demotion does not defer its claim',
    file: core('claims'),
    from: 'truncation?.leaderEpoch ?? 0',
    to: '0',
    detectedBy: leaderTests,
  },
  {
    rule: 'T2: an unclean leader does not defer its claim',
    file: leader('manifest-writer'),
    from: 'options.isUnclean !== true',
    to: 'true',
    detectedBy: leaderTests,
  },
  {
    rule: 'T2: a leader without a lease applies no retention',
    file: leader('leader-remote-log'),
    from: ' && leadership.hasValidLease()',
    to: '',
    detectedBy: leaderTests,
  },
  {
    rule: 'T2: a deposed leader acknowledges no deletion',
    file: leader('leader-remote-log'),
    from: 'isCurrent ? undefined : unconfirmedLeader',
    to: 'undefined',
    detectedBy: leaderTests,
  },
  {
    rule: 'T3: an upload ends at the last stable offset',
    file: leader('uploader'),
    from: 'const upTo = replica.lastStableOffset',
    to: 'const upTo = replica.leader?.highWatermark ?? 0n',
  },
  {
    rule: 'T3: only committed records are uploaded',
    file: leader('uploader'),
    from: 'const upTo = replica.lastStableOffset',
    to: 'const upTo = replica.log.confirmedOffset',
  },
  {
    rule: 'T3: a manifest lists a segment only after its upload',
    file: leader('uploader'),
    from: '    if (failures.length > 0) throw failures[0]\n',
    to: '',
  },
  {
    rule: 'T4: local records are deleted only after their upload',
    file: replicas('cleanup/retention-task'),
    from: 'isTiered ? (replica.remoteLog?.range?.endOffset ?? 0n) : undefined',
    to: 'undefined',
  },
  {
    rule: 'T4: only a confirmed manifest permits a local deletion',
    file: leader('leader-remote-log'),
    from: '    await this.#writer.write(manifest)\n',
    to: '    this.#manifest = manifest\n    await this.#writer.write(manifest)\n',
  },
  {
    rule: 'T4: DeleteRecords makes the start offset durable first',
    file: replicas('partitions/record-deletion'),
    from: '    if (error !== undefined) return error\n',
    to: '',
  },
  {
    rule: 'T4: a deletion during an outage is recorded in the metadata',
    file: leader('leader-remote-log'),
    from: 'return this.#recordedStart.advance(offset)',
    to: 'return undefined',
  },
  {
    rule: 'T4: a recorded start offset stays until the manifest has it',
    file: 'packages/core/metadata/src/topics/remote-start-offsets.ts',
    from: ' && recorded <= update.startOffset',
    to: '',
    detectedBy: startOffsetTests,
  },
  {
    rule: 'T4: a deposed leader cannot record a start offset',
    file: 'packages/core/metadata/src/topics/remote-start-offsets.ts',
    from: 'state?.leaderEpoch !== update.leaderEpoch',
    to: 'state === undefined',
    detectedBy: startOffsetTests,
  },
  {
    rule: 'T4: a recorded start offset explains only a gap below it',
    file: leader('leader-remote-log'),
    from: ' && startOffset <= recorded',
    to: '',
    detectedBy: leaderTests,
  },
  {
    rule: 'T4: a recorded start offset needs the unread remote records to be expired',
    file: leader('retention'),
    from: '[remote, ...local]',
    to: '[...local]',
    detectedBy: leaderTests,
  },
  {
    rule: 'T4: only uploaded segments are evicted',
    file: replicas('cleanup/eviction-task'),
    from: 'min(remoteLog?.evictableEndOffset ?? 0n, leader.highWatermark)',
    to: 'leader.highWatermark',
  },
  {
    rule: 'T6: an unclean leader continues after the recorded start offset',
    file: leader('leader-remote-log'),
    from: 'max(manifest.endOffset, this.recordedStartOffset)',
    to: 'manifest.endOffset',
    detectedBy: leaderTests,
  },
  {
    rule: "T5: a new replica starts with the leader's producer state",
    file: replicas('partitions/replica-roles'),
    from: '      replica.isTiered\n',
    to: '      false\n',
  },
  {
    rule: 'T6: an unclean leader waits for the manifest',
    file: replicas('partitions/local-replica'),
    from: "    if (recovery === 'complete') {\n",
    to: "    if (recovery === 'complete' || recovery === 'pending') {\n",
  },
  {
    rule: 'T6: a log with other records does not continue the remote log',
    file: core('lineage'),
    from: 'local.epochOf(endOffset - 1n) === last.epoch',
    to: 'true',
    detectedBy: leaderTests,
  },
  {
    rule: 'T6: later appends do not hide a divergence',
    file: core('lineage'),
    from: 'if (hasDiverged || ',
    to: 'if (',
    detectedBy: leaderTests,
  },
  {
    rule: 'T6: an unclean election resets a recorded divergence',
    file: leader('manifest-writer'),
    from: 'isUnclean === true && ',
    to: 'false && ',
    detectedBy: leaderTests,
  },
  {
    rule: "T7: a later leader's objects are not garbage",
    file: core('object-names'),
    from: 'parsed.sequence <= manifest.sequence && ',
    to: '',
    detectedBy: leaderTests,
  },
  {
    rule: 'T7: the segments in pages are not garbage',
    file: leader('garbage'),
    from: 'if (segment.endOffset > startOffset) listed.set(',
    to: 'if (segment.endOffset < startOffset) listed.set(',
  },
  {
    rule: 'T12: a merge keeps the aborted transactions',
    file: leader('merger'),
    from: 'builder.build(name, aborted, ',
    to: 'builder.build(name, [], ',
  },
  {
    rule: 'T12: a merge keeps the other segments of a page',
    file: leader('garbage'),
    from: '.filter((name) => isGarbage(manifest, listed, name))',
    to: '',
    detectedBy: `${leaderTests}/merger.test.ts`,
  },
  {
    rule: 'T12: a merge does not hide a lost marker',
    file: leader('merger'),
    from: ' || !canJoin(before, baseOffset, after)',
    to: '',
    detectedBy: `${leaderTests}/merger.test.ts`,
  },
  {
    rule: 'T12: a merge does not give a corrupt chunk a new checksum',
    file: 'packages/server/tiering/src/status/verify-segment.ts',
    from: '    verifyChunk(objects, name, chunk, batches)\n',
    to: '',
    detectedBy: `${leaderTests}/merger.test.ts`,
  },
  {
    rule: 'T12: a merge whose sources have changed is dropped',
    file: core('transitions'),
    from: '!replaced.every(isListed) || merged.baseOffset < startOffset',
    to: 'false',
    detectedBy: `${leaderTests}/merger.test.ts`,
  },
]
