/** Mutations of group membership and coordinator failover. */
import type { Mutation } from './mutation.ts'

const core = (name: string) => `packages/core/group-coordinator/src/${name}.ts`
const runtime = 'packages/server/coordinators/src/runtime/coordinator-runtime.ts'
const frozenLeader = 'packages/tools/simulator/src/replication/frozen-leader.test.ts'

export const groupMutations: readonly Mutation[] = [
  {
    rule: 'responses wait until the records they depend on are committed',
    file: runtime,
    from: '    log.whenCommitted(this.#endOffset, (error) => {\n',
    to: '    log.whenCommitted(0n, (error) => {\n',
  },
  {
    rule: 'a coordinator replays its log on load',
    file: 'packages/server/coordinators/src/runtime/resident-state.ts',
    from: '        core.replay(record, producerId)\n',
    to: '',
  },
  {
    rule: 'a broker that lost its session stops coordinating',
    file: 'packages/server/replicas/src/partitions/partitions.ts',
    from: '    if (!this.#options.deps.isTrusted()) return kafkaErrors.NOT_LEADER_OR_FOLLOWER\n',
    to: '',
  },
  {
    rule: 'a lease counts from the heartbeat, not from the response',
    file: 'packages/server/consensus/src/broker-session.ts',
    from: 'Math.max(this.#lastContactMs, Number(state.sequence))',
    to: 'this.#options.clock.monotonic()',
    detectedBy: frozenLeader,
  },
  {
    rule: 'a paused controller confirms its leadership before it renews a lease',
    file: 'packages/server/consensus/src/quorum/raft-node.ts',
    from: 'this.#unconfirmedPauses === 0 ? progress : undefined',
    to: 'progress',
    detectedBy: frozenLeader,
  },
  {
    rule: 'a broker is unfenced only once it knows of its fencing',
    file: 'packages/core/metadata/src/brokers/broker-liveness.ts',
    from: ' && knowsFencing',
    to: '',
    detectedBy: frozenLeader,
  },
  {
    rule: 'an offset commit requires the current generation',
    file: core('classic/membership'),
    from: '  if (generationId !== group.generationId) return kafkaErrors.ILLEGAL_GENERATION\n',
    to: '',
  },
  {
    rule: 'a member is removed when its session expires',
    file: core('classic/membership'),
    from: '    if (memberDeadline(member) <= nowMs) removeMember(group, member, context)\n',
    to: '',
  },
  {
    rule: 'the assignment of a generation is persisted',
    file: core('classic/sync-group'),
    from: '    member.awaitingSync = undefined\n  }\n  outbox.write(toGroupRecord(group))\n',
    to: '    member.awaitingSync = undefined\n  }\n',
  },
  {
    rule: 'SyncGroup is rejected during PreparingRebalance',
    file: core('classic/sync-group'),
    from: "  return group.state === 'PreparingRebalance' ? kafkaErrors.REBALANCE_IN_PROGRESS : member\n",
    to: '  return member\n',
  },
  {
    rule: 'the OffsetCommit handler returns the error of the coordinator',
    file: 'packages/server/kafka-api/src/handlers/offset-commit.ts',
    from: 'kafkaErrors.UNSUPPORTED_VERSION : outcomes',
    to: 'kafkaErrors.UNSUPPORTED_VERSION : []',
  },
]
