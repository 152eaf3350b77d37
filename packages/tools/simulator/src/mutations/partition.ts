/**
 * Mutations of the partition state machines (docs/internals/REPLICATION.md) and of the controller
 * rules that they depend on.
 */
import type { Edit, Mutation } from './mutation.ts'

const partition = (name: string) => `packages/core/partition/src/${name}.ts`
const metadata = (name: string) => `packages/core/metadata/src/${name}.ts`

function rule(name: string, file: string, edit: Edit & Pick<Mutation, 'and' | 'detectedBy'>) {
  return { rule: name, file, ...edit }
}

const cores: readonly Mutation[] = [
  rule('D1: a leader epoch is recorded even without records', partition('leader-epochs'), {
    from: '    if (epoch > (this.latest ?? -1)) this.#entries.push({ epoch, startOffset })\n',
    to: '    if (epoch > (this.latest ?? -1) + 1_000) this.#entries.push({ epoch, startOffset })\n',
  }),
  rule('D1: an empty leader epoch can be superseded', partition('leader-epochs'), {
    from: '    if (last !== undefined && epoch < last.epoch && last.startOffset < startOffset) return\n',
    to: '    if (last !== undefined && epoch < last.epoch) return\n',
  }),
  rule('D2: a subscription must have the current leader epoch', partition('partition-leader'), {
    from: '    if (request.leaderEpoch < this.leaderEpoch) return kafkaErrors.FENCED_LEADER_EPOCH\n    if (request.leaderEpoch > this.leaderEpoch) return',
    to: '    if (request.leaderEpoch < 0) return',
    detectedBy: 'packages/core/partition',
  }),
  rule('D2: a subscription must have the registered broker epoch', partition('partition-leader'), {
    from: '    if (brokerEpoch < this.#newestEpochOf(nodeId)) {\n',
    to: '    if (brokerEpoch < 0n) {\n',
    detectedBy: 'packages/core/partition',
  }),
  rule(
    'D2: a subscription cannot replace one with a newer broker epoch',
    partition('partition-leader'),
    {
      from: '    return max(subscribed, registered)\n',
      to: '    return subscribed < 0n ? subscribed : registered\n',
      detectedBy: 'packages/core/partition',
    },
  ),
  rule('D9: the leader does not wait for a follower whose stream closed', partition('isr-policy'), {
    from: '    if (hasEnded || ',
    to: '    if ((hasEnded && brokerEpoch < 0n) || ',
    detectedBy: 'packages/core/partition',
  }),
  rule('D3: a follower is checked for divergence', partition('partition-leader'), {
    from: '    if (end !== undefined) return',
    to: '    if (end?.epoch === -2) return',
  }),
  rule('D3: the divergence check compares epochs', partition('leader-epochs'), {
    from: '  return end.epoch === lastEpoch && logEndOffset <= end.endOffset ? undefined : end\n',
    to: '  return logEndOffset <= end.endOffset ? undefined : end\n',
  }),
  rule('D3: the divergence check compares end offsets', partition('leader-epochs'), {
    from: '  return end.epoch === lastEpoch && logEndOffset <= end.endOffset ? undefined : end\n',
    to: '  return end.epoch === lastEpoch ? undefined : end\n',
  }),
  rule('D4: a follower truncates to the lower epoch end offset', partition('leader-epochs'), {
    from: '  return min(local.endOffset, end.endOffset)\n',
    to: '  return local.endOffset\n',
  }),
  rule(
    'D4: a follower without the epoch truncates to its own epoch end offset',
    partition('leader-epochs'),
    {
      from: '  if (local.epoch !== end.epoch) return local.endOffset\n',
      to: '  if (local.epoch !== end.epoch) return min(end.endOffset, logEndOffset)\n',
    },
  ),
  rule('D4: a follower resubscribes after truncating', partition('partition-follower'), {
    from: '    this.onUnsubscribed()\n    const endOffset = truncationOffset',
    to: '    const endOffset = truncationOffset',
    detectedBy: 'packages/core/partition',
  }),
  rule('D5: committed records are never truncated', partition('partition-follower'), {
    from: "    if (!this.#isRecovering) return { kind: 'fatal', endOffset }\n",
    to: '',
    detectedBy: 'packages/core/partition',
  }),
  rule('D6: batches from a stale subscription are dropped', partition('partition-follower'), {
    from: "    if (id !== this.#subscriptionId || !this.#isAccepted) return 'stale'\n",
    to: "    if (id < 0) return 'stale'\n",
  }),
  rule('D6: a batch must start at the log end offset', partition('partition-follower'), {
    from: "    if (batch.baseOffset === logEndOffset) return 'append'\n",
    to: "    if (batch.nextOffset > logEndOffset) return 'append'\n",
  }),
  rule('D7: the high watermark never exceeds the log end offset', partition('partition-follower'), {
    from: '    const capped = min(highWatermark, logEndOffset)\n',
    to: '    const capped = highWatermark\n    void logEndOffset\n',
  }),
  rule(
    'D7: truncation precedes the high watermark update (KAFKA-14704)',
    partition('partition-follower'),
    {
      from: '    if (id !== this.#subscriptionId || !this.#isAccepted) return false\n    const capped',
      to: '    const capped',
      detectedBy: 'packages/core/partition',
    },
  ),
  rule(
    'D8: acknowledgements from a stale subscription are ignored',
    partition('partition-leader'),
    {
      from: '    if (this.#followers.get(progress.nodeId) !== progress) return false\n    progress.update',
      to: '    this.#followers.set(progress.nodeId, progress)\n    progress.update',
      detectedBy: 'packages/core/partition',
    },
  ),
  rule('D8: a new subscription resets follower progress', partition('partition-leader'), {
    from: '    this.#followers.set(nodeId, progress)\n    if (this.#disconnected',
    to: '    if (!this.#followers.has(nodeId)) this.#followers.set(nodeId, progress)\n    if (this.#disconnected',
  }),
  rule('D9: nothing is committed below minIsr (KIP-966)', partition('partition-leader'), {
    from: '    if (!this.hasMinIsr) return false\n',
    to: '',
  }),
  rule('D9: the high watermark uses the maximal ISR (KIP-497)', partition('partition-leader'), {
    from: 'local.logEndOffset\n    for (const id of this.#isr.maximal) {\n',
    to: 'local.logEndOffset\n    for (const id of this.#isr.members) {\n',
  }),
  rule(
    'D9: an ISR member without a subscription counts as offset 0',
    partition('partition-leader'),
    {
      from: '      const offset = this.#followers.get(id)?.offset(isFlushed) ?? 0n\n',
      to: '      const offset = this.#followers.get(id)?.offset(isFlushed) ?? target\n',
    },
  ),
  rule(
    'D9: the high watermark uses the flushed offset of the leader',
    partition('partition-leader'),
    {
      from: '    let target = isFlushed ? local.flushedOffset : local.logEndOffset\n',
      to: '    let target = local.logEndOffset\n',
    },
  ),
  rule(
    'D9: the high watermark uses the flushed offsets of followers',
    partition('follower-progress'),
    {
      from: '    return isFlushed ? this.#flushedOffset : this.#logEndOffset\n',
      to: '    return isFlushed || true ? this.#logEndOffset : this.#flushedOffset\n',
    },
  ),
  rule(
    'D9: the high watermark waits for a follower about to join the ISR',
    partition('partition-leader'),
    {
      from: '    if (isJoining) this.#joining.add(progress)\n',
      to: '    if (isJoining) this.#joining.delete(progress)\n',
    },
  ),
  rule(
    'D9: the high watermark does not wait for a lagging non-ISR follower',
    partition('partition-leader'),
    {
      from: ' && !this.#policy.hasLagged(progress, nowMs)\n',
      to: ' && nowMs >= 0\n',
      detectedBy: 'packages/core/partition',
    },
  ),
  rule('D11: joining the ISR requires reaching the high watermark', partition('isr-policy'), {
    from: 'const isCaughtUp = offset >= highWatermark && offset >=',
    to: 'const isCaughtUp = offset >=',
  }),
  rule('D11: joining the ISR requires reaching the epoch start offset', partition('isr-policy'), {
    from: ' && offset >= epochStartOffset\n',
    to: '\n',
    detectedBy: 'packages/core/partition',
  }),
  rule('D11: joining the ISR requires an active broker (KIP-841)', partition('isr-policy'), {
    from: '    return this.#brokers.isActive(nodeId) && this.#brokers',
    to: '    return this.#brokers',
    detectedBy: 'packages/core/partition',
  }),
  rule(
    'D11: joining the ISR requires the registered broker epoch (KIP-903)',
    partition('isr-policy'),
    {
      from: ' && this.#brokers.epochOf(nodeId) === brokerEpoch\n',
      to: ' && brokerEpoch >= 0n\n',
      detectedBy: 'packages/core/partition',
    },
  ),
  rule('D12: a lagging follower is removed from the ISR', partition('isr-policy'), {
    from: '    const caughtUp = members.filter((id) => !this.#isLagging(id, nowMs))\n',
    to: '    const caughtUp = members.filter((id) => !this.#isLagging(id, -nowMs))\n',
    detectedBy: 'packages/core/partition',
  }),
  rule('D12: lag time is measured from the start of the leader epoch', partition('isr-policy'), {
    from: '    if (progress === undefined) return nowMs - this.#startedMs > this.#leader.maxLagMs\n',
    to: '    if (progress === undefined) return nowMs > this.#leader.maxLagMs\n',
    detectedBy: 'packages/core/partition',
  }),
  rule('D12: idle time does not count as follower lag', partition('isr-policy'), {
    from: '    progress.observe(end, nowMs)\n',
    to: '',
    detectedBy: 'packages/core/partition',
  }),
  rule(
    'D12: a disconnected follower is removed early only if minIsr holds',
    partition('isr-policy'),
    {
      from: 'Math.max(this.#leader.registration.minIsr, this.#mayBeAtFault',
      to: 'Math.max(1, this.#mayBeAtFault',
      detectedBy: 'packages/core/partition',
    },
  ),
  rule('D14: the progress of a removed replica is discarded', partition('partition-leader'), {
    from: '      if (!registration.replicas.includes(nodeId)) this.#followers.delete(nodeId)\n',
    to: '',
    detectedBy: 'packages/core/partition',
  }),
  rule('D16: an epoch that the leader has deleted is out of range', partition('partition-leader'), {
    from: '    return this.#logStartOffset > 0n && lastEpoch !== -1 && lastEpoch < first\n',
    to: '    return lastEpoch < -first - 2\n',
  }),
  rule('D16: a follower below the log start offset resets its log', partition('partition-leader'), {
    from: '    if (logEndOffset < this.#logStartOffset) return true\n',
    to: '',
  }),
  rule('proposals: only a higher partition epoch resets the maximal ISR', partition('isr-state'), {
    from: '    this.#pending = undefined\n    return true\n  }\n}',
    to: '    this.#pending = undefined\n    this.#maximal = this.#members\n    return true\n  }\n}',
  }),
  rule(
    'proposals: a rejected proposal is fenced by a partition epoch bump',
    partition('isr-state'),
    {
      from: 'bump: isSame && this.hasUncommittedMembers,\n    }',
      to: 'bump: false }',
    },
  ),
  rule('proposals: stale partition state is ignored', partition('isr-state'), {
    from: '    if (committed.partitionEpoch <= this.#partitionEpoch) return false\n',
    to: '    if (committed.partitionEpoch < 0) return false\n',
  }),
  rule('flush: every ISR follower must reach the flush target', partition('partition-leader'), {
    from: '      (id) => id === this.nodeId || (this.#followers.get(id)?.flushedOffset ?? 0n) >= target,\n',
    to: '      (id) => id === this.nodeId || this.#followers.has(id),\n',
    detectedBy: 'packages/core/partition',
  }),
  rule('flush: the leader must reach the flush target', partition('partition-leader'), {
    from: '    if (target === undefined || this.#localOffsets.flushedOffset < target) return false\n',
    to: '    if (target === undefined) return false\n',
  }),
  rule(
    'flush: flushed offsets apply as soon as flushing is requested',
    partition('partition-leader'),
    {
      from: '    return this.#registration.isFlushed || this.#flushTarget !== undefined\n',
      to: '    return this.#registration.isFlushed\n',
    },
  ),
]

const controller: readonly Mutation[] = [
  rule(
    'controller: a proposal must have the current partition epoch',
    metadata('partitions/alter-partition'),
    {
      from: '  if (partitionEpoch < before.partitionEpoch) return kafkaErrors.INVALID_UPDATE_VERSION\n',
      to: '',
    },
  ),
  rule(
    'controller: a proposal must have the current leader epoch',
    metadata('partitions/alter-partition'),
    {
      from: '  if (leaderEpoch < before.leaderEpoch) return kafkaErrors.FENCED_LEADER_EPOCH\n',
      to: '',
      and: {
        from: '  if (sender.nodeId !== before.leader) return kafkaErrors.INVALID_REQUEST\n  if (partitionEpoch < before.partitionEpoch) return kafkaErrors.INVALID_UPDATE_VERSION\n',
        to: '  if (sender.nodeId !== before.leader) return kafkaErrors.INVALID_REQUEST\n',
      },
    },
  ),
  rule(
    'controller: the ISR has no fenced brokers (KIP-841)',
    metadata('partitions/alter-partition'),
    {
      from: '  if (!isActive(broker) && nodeId !== sender.nodeId) return false\n',
      to: '',
    },
  ),
  rule(
    'controller: a new ISR member must have the current broker epoch (KIP-903)',
    metadata('partitions/alter-partition'),
    {
      from: '  return brokerEpoch === broker.brokerEpoch\n',
      to: '  return true\n',
    },
  ),
  rule(
    'controller: marking a partition flushed requires an empty ELR',
    metadata('partitions/alter-partition'),
    {
      from: '    after.elr.length === 0 &&\n',
      to: '',
    },
  ),
  rule(
    'controller: marking a partition flushed requires confirmation by the leader',
    metadata('partitions/alter-partition'),
    {
      from: '    proposed.hasFlushed &&\n',
      to: '',
    },
  ),
  rule(
    'controller: the ELR is empty when the ISR meets minIsr (KIP-966)',
    metadata('partitions/partition-change'),
    {
      from: '  if (targetIsr.length >= minIsr) return { elr: [], lastKnownElr: [] }\n',
      to: '',
    },
  ),
  rule(
    'controller: a replica that lost data leaves the ELR (KIP-966)',
    metadata('partitions/partition-change'),
    {
      from: ' && id !== unclean?.nodeId)',
      to: ')',
    },
  ),
  rule(
    'controller: an ELR member leads only when the ISR is empty (KIP-966)',
    metadata('partitions/partition-change'),
    {
      from: 'isr.length === 0 ? leastImpaired',
      to: 'isr.length >= 0 ? leastImpaired',
      detectedBy: 'packages/core/metadata',
    },
  ),
  rule('controller: the leader is in the ISR', metadata('partitions/partition-change'), {
    from: '  const mayLead = (id: NodeId) => isr.includes(id) && isActive(id)\n',
    to: '  const mayLead = (id: NodeId) => isActive(id)\n',
  }),
  rule(
    'controller: a minIsr change bumps the partition epoch',
    metadata('partitions/partition-change'),
    {
      from: '    after.minIsr !== before.minIsr ||\n',
      to: '',
    },
  ),
  rule(
    'controller: an explicit bump increments the partition epoch',
    metadata('partitions/partition-change'),
    {
      from: 'if (!isChanged && !bump) return before',
      to: 'if (!isChanged) return before',
    },
  ),
  rule(
    'controller: a leader change bumps the leader epoch',
    metadata('partitions/partition-change'),
    {
      from: '(isLeaderChange || isReassigned || isWiped ? 1',
      to: '(isReassigned || isWiped ? 1',
    },
  ),
  rule(
    'controller: removing a replica bumps the leader epoch',
    metadata('partitions/partition-change'),
    {
      from: '(isLeaderChange || isReassigned || isWiped ? 1',
      to: '(isLeaderChange || isWiped ? 1',
    },
  ),
  rule(
    'controller: a reassignment waits for all adding replicas (KIP-455)',
    metadata('partitions/partition-change'),
    {
      from: '  if (!addingReplicas.every((id) => targetIsr.includes(id))) return undefined\n',
      to: '',
    },
  ),
  rule(
    'controller: a reassignment preserves minIsr (KIP-455)',
    metadata('partitions/partition-change'),
    {
      from: '  if (inSync.length < Math.min(context.minIsrSetting, remaining.length)) return undefined\n',
      to: '',
    },
  ),
  rule(
    'controller: a reassignment keeps a replica with all committed data',
    metadata('partitions/reassignment'),
    {
      from: '  if (lossError !== undefined) return kafkaErrors.INVALID_REPLICA_ASSIGNMENT.withMessage(lossError)\n',
      to: '',
    },
  ),
  rule('controller: a restarted replica leaves the ISR', metadata('brokers/registration'), {
    from: '  const targetIsr = partition.isr.filter((other) => other !== nodeId)\n',
    to: '  const targetIsr = partition.isr\n',
  }),
  rule(
    'controller: the shutdown state is trusted only with the previous broker epoch',
    metadata('brokers/registration'),
    {
      from: "  if (brokerEpoch !== stored.brokerEpoch) return 'unknown'\n",
      to: '',
    },
  ),
  rule('controller: a new disk is assumed empty', metadata('brokers/registration'), {
    from: "  if (shutdownKind === 'unknown') {",
    to: '  if (shutdownKind === undefined) {',
  }),
  rule(
    'controller: an OS crash is assumed to lose unflushed data',
    metadata('brokers/registration'),
    {
      from: "shutdownKind === 'os-crash' && !partition.isFlushed",
      to: "shutdownKind === 'os-crash' && partition.isFlushed",
    },
  ),
  rule('controller: a fenced broker is removed from ISRs', metadata('brokers/brokers'), {
    from: '    partition.isr.includes(nodeId)\n      ? { targetIsr: partition.isr.filter((other) => other !== nodeId) }\n      : undefined,\n  )\n}\n\ninterface PartitionChanges',
    to: '    partition.isr.includes(nodeId) && partition.leader === nodeId\n      ? { targetIsr: partition.isr.filter((other) => other !== nodeId) }\n      : undefined,\n  )\n}\n\ninterface PartitionChanges',
  }),
  rule(
    'controller: an unfenced broker is elected for its leaderless partitions',
    metadata('brokers/brokers'),
    {
      from: 'needsLeader = partition.leader === -1 ',
      to: 'needsLeader = partition.leader === -2 ',
    },
  ),
  rule('controller: a stale broker epoch is rejected', metadata('brokers/brokers'), {
    from: '|| broker.brokerEpoch === brokerEpoch) return broker\n',
    to: '|| broker.brokerEpoch >= brokerEpoch) return broker\n',
    detectedBy: 'packages/core/metadata',
  }),
  rule('controller: an unclean election clears the ELR', metadata('partitions/elections'), {
    from: 'context), elr: [], lastKnownElr: [] }',
    to: 'context) }',
    detectedBy: 'packages/core/metadata',
  }),
]

export const partitionMutations: readonly Mutation[] = [...cores, ...controller]
