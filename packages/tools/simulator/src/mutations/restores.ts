/** Mutations of the rules for storage that was restored from a copy. */
import type { Mutation } from './mutation.ts'

const raft = (name: string) => `packages/core/raft/src/${name}.ts`
const metadata = (name: string) => `packages/core/metadata/src/${name}.ts`
const stamps = 'packages/server/broker/src/storage/storage-stamps.ts'
const scenarios = 'packages/tools/simulator/src/replication/storage-restores.test.ts'

export const restoredRaftMutations: readonly Mutation[] = [
  {
    rule: 'R15: the vote of a restored replica counts only in a unanimous election',
    file: raft('quorum'),
    from: 'isUnanimous || !restored.has(voter)',
    to: 'isUnanimous || voter !== undefined',
  },
  {
    rule: 'R15: a restored replica recovers only after a new commit',
    file: raft('roles/leader'),
    from: 'max(barrier, progress.recoveryBarrier)',
    to: 'barrier',
    detectedBy: 'packages/core/raft',
  },
  {
    rule: 'R15: a restored replica confirms no read',
    file: raft('roles/follower'),
    from: 'isRestored ? 0 : round',
    to: 'round',
    detectedBy: 'packages/core/raft',
  },
]

export const restoredBrokerMutations: readonly Mutation[] = [
  {
    rule: 'D19: a restored replica leaves the ISR and ELR',
    file: metadata('brokers/registration'),
    from: "  if (directory?.shutdownKind === 'restored') return changeOnRestore(partition, nodeId)\n",
    to: '',
  },
  {
    rule: 'D19: the election after a restore waits for all replicas',
    file: metadata('partitions/elections'),
    from: 'before.replicas.every((id) => usable.some(({ nodeId }) => nodeId === id))',
    to: 'usable.length > 0',
    detectedBy: 'packages/core/metadata',
  },
  {
    rule: 'a copied directory is recognized as restored',
    file: stamps,
    from: "    return isCopy ? 'its files are copies' : undefined\n",
    to: '    return undefined\n',
  },
  {
    rule: 'a log directory with an outdated stamp is recognized as restored',
    file: stamps,
    from: 'found.stamp < reported',
    to: 'false',
    detectedBy: scenarios,
  },
  {
    rule: 'a metadata log with an outdated stamp is recognized by its peers',
    file: 'packages/server/consensus/src/quorum/restore-detector.ts',
    from: 'stamp < toStamp',
    to: 'false',
    detectedBy: scenarios,
  },
  {
    rule: 'a clean copy counts as the original only if a move is declared',
    file: 'packages/server/broker/src/storage/copy-verdict.ts',
    from: "  if (!isDeclared) return 'undeclared'\n",
    to: '',
    detectedBy: scenarios,
  },
  {
    rule: 'a declared move does not override what a peer has shown earlier',
    file: 'packages/server/consensus/src/quorum/quorum-member.ts',
    from: 'this.#node.confirmRestored()',
    to: 'void 0',
    detectedBy: scenarios,
  },
]
