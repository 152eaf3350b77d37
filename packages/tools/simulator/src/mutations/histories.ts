/**
 * Mutations of the guards of a cluster that goes back in time (rules H1 to H3). The numbered rules
 * are in docs/internals/decisions/0015-one-history.md.
 */
import type { Mutation } from './mutation.ts'

const metadata = 'packages/core/metadata/src/restore'
const tiering = 'packages/server/tiering/src'
const historyTests = `${metadata}/history.test.ts`
const bucketTests = `${tiering}/cluster-bucket.test.ts`
const leaderTests = `${tiering}/leader/leader-remote-log.slow.test.ts`
const takeoverTests = `${tiering}/restore/held-cluster.slow.test.ts`

export const historyMutations: readonly Mutation[] = [
  {
    rule: 'H1: a majority of restored voters starts a history',
    file: 'packages/server/consensus/src/controller/active-controller.ts',
    from: 'if (node.raft.isAfterRollback) await',
    to: 'if (false) await',
  },
  {
    rule: 'H1: restored voters recover only once the history is committed',
    file: 'packages/core/raft/src/roles/leader.ts',
    from: 'barrier !== undefined &&\n      log.commitIndex >= max(barrier, ',
    to: 'log.commitIndex >= max(0n, ',
    detectedBy: 'packages/core/raft/src/restored.test.ts',
  },
  {
    rule: 'H1: a history skips leader epochs',
    file: `${metadata}/history.ts`,
    from: 'const range = unusedRange + ',
    to: 'const range = unusedRange - 1 + ',
    detectedBy: historyTests,
  },
  {
    rule: 'H1: a history skips producer ids',
    file: `${metadata}/history.ts`,
    from: 'usedId + producerIdGap',
    to: 'usedId',
    detectedBy: historyTests,
  },
  {
    rule: 'H1: a second restore from the same copy skips further',
    file: `${metadata}/history.ts`,
    from: 'const ageMs = elapsedMs(',
    to: 'const ageMs = 0 * elapsedMs(',
    detectedBy: historyTests,
  },
  {
    rule: 'H1: a history retires the producer ids of its parent',
    file: `${metadata}/history.ts`,
    from: 'history?.firstProducerId ?? ',
    to: '',
    detectedBy: historyTests,
  },
  {
    rule: 'H2: a held replica does not lead',
    file: 'packages/server/replicas/src/partitions/local-replica.ts',
    from: 'if (this.isLeading && this.isHeld) this.#enter',
    to: 'if (false) this.#enter',
  },
  {
    rule: 'H2: a history compares before it takes the store over by itself',
    file: `${tiering}/restore/cluster-restorer.ts`,
    from: "isStoreAhead(report) ? source : 'none'",
    to: "(source ?? 'none')",
    detectedBy: takeoverTests,
  },
  {
    rule: 'H2: the logs are compared again once the previous owner is fenced',
    file: `${tiering}/restore/cluster-restorer.ts`,
    from: "choice === 'none' && isStoreAhead(outcome)",
    to: 'false',
    detectedBy: takeoverTests,
  },
  {
    rule: 'H2: the metadata is compared again once the previous owner is fenced',
    file: `${tiering}/restore/cluster-restorer.ts`,
    from: "choice === 'none' && stored.conflicts.length > 0",
    to: 'false',
    detectedBy: takeoverTests,
  },
  {
    rule: 'H2: the marker is taken at its version after the probe',
    file: `${tiering}/marker.ts`,
    from: 'own, probed.version',
    to: 'own, found.version',
    detectedBy: `${tiering}/restore/cluster-restorer.slow.test.ts`,
  },
  {
    rule: 'H2: the marker names a history',
    file: `${tiering}/marker.ts`,
    from: ' || marker.historyId !== own.historyId',
    to: '',
    detectedBy: bucketTests,
  },
  {
    rule: 'H2: a topic is recreated only after its logs are deleted',
    file: `${metadata}/restored-contents.ts`,
    from: 'pendingBrokers !== undefined',
    to: 'false',
    detectedBy: takeoverTests,
  },
  {
    rule: 'H2: a remote log is cut below a transaction that is open on the disks',
    file: `${tiering}/restore/topic-takeover.ts`,
    from: 'min(local.sharedEndOffset, local.stableEndOffset)',
    to: 'local.sharedEndOffset',
    detectedBy: takeoverTests,
  },
  {
    rule: 'H2: a choice waits for the leaders that are about to be elected',
    file: `${tiering}/restore/topic-takeover.ts`,
    from: '!this.#expectsLeader(partition)',
    to: 'true',
    detectedBy: takeoverTests,
  },
  {
    rule: 'H2: undeclared snapshots may have used a leader epoch twice',
    file: `${tiering}/restore/compare-logs.ts`,
    from: "image.history?.cause !== 'store-ahead'",
    to: 'true',
    detectedBy: `${tiering}/restore/compare-logs.test.ts`,
  },
  {
    rule: 'H3: the marker of a later owner holds the cluster',
    file: `${tiering}/cluster-bucket.ts`,
    from: '!isOwnMarker(marker, current) && isLater(marker, current)',
    to: 'false',
    detectedBy: bucketTests,
  },
  {
    rule: 'H3: a later backup of the metadata holds the cluster at startup',
    file: `${tiering}/cluster-bucket.ts`,
    from: 'await this.reportAhead(() => isAhead(stored, metadata))',
    to: '',
    detectedBy: bucketTests,
  },
  {
    rule: 'H3: a later backup of the metadata holds the cluster of its writer',
    file: `${tiering}/backup/metadata-backup-writer.ts`,
    from: 'await bucket.reportAhead(() => isAhead(stored, metadata))',
    to: '',
    detectedBy: `${tiering}/backup/metadata-backup-writer.test.ts`,
  },
  {
    rule: 'H3: a later leader epoch in a manifest holds the cluster',
    file: `${tiering}/leader/manifest-writer.ts`,
    from: "outcome === 'later-leader'",
    to: 'false',
    detectedBy: leaderTests,
  },
  {
    rule: 'H3: uploaded records that a clean leader lacks hold the cluster',
    file: `${tiering}/leader/leader-remote-log.ts`,
    from: "if (lineage === 'diverged') await",
    to: 'if (false) await',
    detectedBy: leaderTests,
  },
  {
    rule: 'H2: a store that has the outcome of an open transaction is ahead',
    file: `${tiering}/restore/compare-logs.ts`,
    from: 'hasDiverged || lacksOutcome',
    to: 'hasDiverged',
    detectedBy: `${tiering}/restore/compare-logs.test.ts`,
  },
  {
    rule: 'H2: a deletion needs a choice unless the disks would repeat it',
    file: `${tiering}/restore/conflicts.ts`,
    from: 'if (local.isPrefixExpired)',
    to: 'if (true)',
    detectedBy: takeoverTests,
  },
  {
    rule: 'B5: a leftover backup stays until its rewrite replaces it',
    file: 'packages/server/tiering/src/leader/manifest-writer.ts',
    from: 'backup !== undefined && isLeftover',
    to: 'false && isLeftover',
    detectedBy: `${tiering}/backup/partition-backup.test.ts`,
  },
  {
    rule: 'B6: a restore keeps the runs after a lost object',
    file: `${tiering}/shared/shared-records.ts`,
    from: '=> results[index])',
    to: '=> false)',
    detectedBy: `${tiering}/shared/shared-uploads.test.ts`,
  },
  {
    rule: 'H1: a clean stop has no late append',
    file: 'packages/server/replicas/src/partitions/leader-append.ts',
    from: 'undefined || replica.directory.isClosing) {',
    to: 'undefined) {',
    detectedBy: 'packages/server/replicas/src/partitions/leader-append.test.ts',
  },
]
