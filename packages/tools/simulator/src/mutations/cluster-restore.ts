/** Mutations of the guards of backups, deletions and the restore of a cluster. */
import type { Mutation } from './mutation.ts'

const source = 'packages/server/tiering/src'

export const clusterRestoreMutations: readonly Mutation[] = [
  {
    rule: 'B8: a restored topic does not mix two backups',
    file: `${source}/copy/stored-batches.ts`,
    from: 'isBackup || current.isDeleted',
    to: 'current.isDeleted',
    detectedBy: `${source}/copy/stored-topic.test.ts`,
  },
  {
    rule: 'B8: a fold is repeated if the source has deleted a shared object',
    file: `${source}/copy/stored-topic.ts`,
    from: 'current.endOffset > folded.endOffset',
    to: 'false',
    detectedBy: `${source}/copy/stored-topic.test.ts`,
  },
  {
    rule: 'B7: a copy starts over if an object has vanished',
    file: `${source}/copy/store-copy.ts`,
    from: '!(await objects.isListed(extent))',
    to: 'false',
    detectedBy: `${source}/copy`,
  },
  {
    rule: 'B7: a copy omits a topic that is deleted meanwhile',
    file: `${source}/copy/store-copy.ts`,
    from: 'selected.filter(isRemaining)',
    to: '[...selected]',
    detectedBy: `${source}/copy`,
  },
  {
    rule: 'B7: a superseded copy changes nothing',
    file: `${source}/copy/copy-destination.ts`,
    from: '?.version !== this.#version',
    to: ' === undefined',
    detectedBy: `${source}/copy`,
  },
  {
    rule: 'B7: a copy refuses a destination with other objects',
    file: `${source}/copy/copy-destination.ts`,
    from: 'key !== undefined',
    to: 'false',
    detectedBy: `${source}/copy`,
  },
  {
    rule: 'T1: a cluster writes only to a store that it owns',
    file: `${source}/cluster-bucket.ts`,
    from: 'found.clusterId !== image.clusterId',
    to: 'false',
    detectedBy: `${source}/cluster-bucket.test.ts`,
  },
  {
    rule: 'T9: manifests are marked as deleted first',
    file: `${source}/deletion/purge.ts`,
    from: 'if (!manifest.isDeleted) await',
    to: 'if (false) await',
    detectedBy: `${source}/deletion`,
  },
  {
    rule: 'T9: the old cluster deletes no restored log',
    file: `${source}/deletion/purge.ts`,
    from: 'manifest.ownerEpoch > ownerEpoch',
    to: 'false',
    detectedBy: `${source}/deletion`,
  },
  {
    rule: 'T9: a prefix must stay empty before it is forgotten',
    file: `${source}/deletion/remote-log-deleter.ts`,
    from: 'startedMs >= graceEndMs && ',
    to: '',
    detectedBy: `${source}/deletion`,
  },
  {
    rule: 'T13: a log is deleted only once the stored metadata has released it',
    file: `${source}/deletion/remote-log-deleter.ts`,
    from: 'retained === null && ',
    to: '',
    detectedBy: `${source}/deletion`,
  },
  {
    rule: 'B1: no backup is written during a restore',
    file: `${source}/backup/backups.ts`,
    from: ' && !isRestoring(image)\n',
    to: '\n',
    detectedBy: `${source}/backup/backups.test.ts`,
  },
  {
    rule: 'B2: a diverged log does not replace its backup',
    file: `${source}/backup/partition-backup.ts`,
    from: "(await this.#writer.compare()) !== 'diverged'",
    to: 'await this.#writer.compare()',
    detectedBy: `${source}/backup/partition-backup.test.ts`,
  },
  {
    rule: 'B2: restored metadata does not replace its backup by reaching the same index',
    file: `${source}/backup/stored-metadata.ts`,
    from: 'stamp >= 0n && image.backupStamp >= 0n',
    to: 'false',
    detectedBy: `${source}/backup/metadata-backup-writer.test.ts`,
  },
  {
    rule: 'B2: metadata that has lost changes expires no remote records',
    file: `${source}/cluster-bucket.ts`,
    from: 'if (!isRestoring(image)) await this.#compareMetadata()',
    to: '',
    detectedBy: `${source}/cluster-bucket.test.ts`,
  },
  {
    rule: 'B2: a backup is deleted only if the stored metadata says so',
    file: `${source}/deletion/remote-log-deleter.ts`,
    from: 'new Set(backup.deletedTopicIds)',
    to: 'this.#ports.metadata.image.deletedIds',
    detectedBy: `${source}/deletion`,
  },
  {
    rule: "B5: an added partition does not continue an earlier cluster's manifest",
    file: 'packages/core/remote-log/src/claims.ts',
    from: 'isLeftover(found, claimant)',
    to: 'false',
    detectedBy: `${source}/backup/partition-backup.test.ts`,
  },
  {
    rule: 'T6: a log with the same leader epoch must have the same last batch',
    file: 'packages/core/remote-log/src/lineage.ts',
    from: 'isComparable && fingerprint !== lastFingerprint',
    to: 'false',
    detectedBy: `${source}/leader`,
  },
  {
    rule: 'B2: a backup is extended only if the log has its last batch',
    file: `${source}/backup/partition-backup.ts`,
    from: 'isIntact && isExtensible',
    to: 'isIntact',
    detectedBy: `${source}/backup/partition-backup.test.ts`,
  },
  {
    rule: 'T10: a partition that has lost all its objects does not start again',
    file: `${source}/leader/manifest-writer.ts`,
    from: ' || hadManifest',
    to: '',
    detectedBy: `${source}/leader`,
  },
]

/** The mutations that the `restore` simulation detects. */
export const simulatedRestoreMutations: readonly Mutation[] = [
  {
    rule: 'T9: foreign objects are not deleted',
    file: `${source}/deletion/purge.ts`,
    from: '({ name }) => parseObjectName(name)',
    to: '({ name }) => name !== manifestName',
  },
  {
    rule: 'B3: the old cluster cannot replace restored metadata',
    file: `${source}/backup/metadata-backup-writer.ts`,
    from: 'stored.ownerEpoch > ownerEpoch',
    to: 'false',
  },
  {
    rule: 'B3: a takeover fences every manifest',
    file: `${source}/restore/topic-takeover.ts`,
    from: '{ ownerEpoch: writer.ownerEpoch, leaderEpoch }',
    to: '{ ownerEpoch, leaderEpoch }',
  },
  {
    rule: 'B3: positions move back to the restored ends',
    file: `${source}/restore/clamp-positions.ts`,
    from: 'record.value.offset <= offset',
    to: 'true',
  },
  {
    rule: 'B4: a leader loads its whole backup first',
    file: `${source}/restore/backup-loader.ts`,
    from: 'log.logEndOffset >= endOffset && ',
    to: '',
  },
]
