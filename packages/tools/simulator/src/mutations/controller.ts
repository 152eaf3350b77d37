/** Mutations of the controller's state machine. */
import type { Mutation } from './mutation.ts'

const detectedBy = 'packages/core/metadata'

function rule(name: string, file: string, edit: { from: string; to: string }): Mutation {
  return { rule: name, file: `packages/core/metadata/src/${file}.ts`, ...edit, detectedBy }
}

export const controllerMutations: readonly Mutation[] = [
  rule('the ELR is cleared when the ISR reaches minIsr (KIP-966)', 'partitions/partition-change', {
    from: '  if (targetIsr.length >= minIsr) return { elr: [], lastKnownElr: [] }\n',
    to: '',
  }),
  rule('a replica that lost data is not eligible (KIP-966)', 'partitions/partition-change', {
    from: ' && id !== unclean?.nodeId)',
    to: ')',
  }),
  rule(
    'an ELR member is elected only when the ISR is empty (KIP-966)',
    'partitions/partition-change',
    {
      from: 'isr.length === 0 ? leastImpaired',
      to: 'isr.length >= 0 ? leastImpaired',
    },
  ),
  rule('a minIsr change bumps the partition epoch', 'partitions/partition-change', {
    from: '    after.minIsr !== before.minIsr ||\n',
    to: '',
  }),
  rule('an explicit bump increments the partition epoch', 'partitions/partition-change', {
    from: 'if (!isChanged && !bump) return before',
    to: 'if (!isChanged) return before',
  }),
  rule('a reassignment waits for all adding replicas (KIP-455)', 'partitions/partition-change', {
    from: '  if (!addingReplicas.every((id) => targetIsr.includes(id))) return undefined\n',
    to: '',
  }),
  rule('a reassignment preserves minIsr (KIP-455)', 'partitions/partition-change', {
    from: '  if (inSync.length < Math.min(context.minIsrSetting, remaining.length)) return undefined\n',
    to: '',
  }),
  rule('a removed replica is tracked until it confirms deletion', 'partitions/partition-change', {
    from: '[...pendingDeletion, ...removed]',
    to: 'pendingDeletion',
  }),
  rule(
    'the shutdown state is trusted only with the previous broker epoch (KIP-966)',
    'brokers/registration',
    {
      from: "  if (brokerEpoch !== stored.brokerEpoch) return 'unknown'\n",
      to: '',
    },
  ),
  rule('an OS crash is assumed to lose unflushed data', 'brokers/registration', {
    from: "shutdownKind === 'os-crash' && !partition.isFlushed",
    to: "shutdownKind === 'os-crash' && partition.isFlushed",
  }),
  rule('a broker with a cloned disk does not replace a live broker', 'brokers/registration', {
    from: 'if (isSameDisk && request.isPreviousUnresponsive) return undefined',
    to: 'if (isSameDisk) return undefined',
  }),
  rule('an ISR proposal must have the current partition epoch', 'partitions/alter-partition', {
    from: '  if (partitionEpoch < before.partitionEpoch) return kafkaErrors.INVALID_UPDATE_VERSION\n',
    to: '',
  }),
  rule('a proposed ISR member must be active (KIP-841)', 'partitions/alter-partition', {
    from: '  if (!isActive(broker) && nodeId !== sender.nodeId) return false\n',
    to: '  if (!isActive(broker) && nodeId === -1) return false\n',
  }),
  rule(
    'a new ISR member must have the current broker epoch (KIP-903)',
    'partitions/alter-partition',
    {
      from: '  return brokerEpoch === broker.brokerEpoch\n',
      to: '  return brokerEpoch <= broker.brokerEpoch\n',
    },
  ),
  rule('a partition is marked flushed only when the ELR is empty', 'partitions/alter-partition', {
    from: '    after.elr.length === 0 &&\n',
    to: '',
  }),
  rule('an unclean election must be enabled or explicitly requested', 'partitions/elections', {
    from: 'if (!isManual && !isComplete',
    to: "if (topic === '' && !isComplete",
  }),
  rule(
    'log end offsets are not queried if unclean election is disabled',
    'partitions/unclean-elections',
    {
      from: '      isAllowed ??= allowsUnclean(image, name, settings)\n',
      to: '      isAllowed = true\n',
    },
  ),
  rule('an inactive broker is not a candidate', 'partitions/unclean-elections', {
    from: 'isAvailable(image, state, id)',
    to: 'image.brokers.get(id)?.isShuttingDown !== true',
  }),
  rule(
    'the per-broker config of the controller overrides the cluster default',
    'settings/broker-settings',
    {
      from: "settingOf(String(nodeId)) ?? settingOf('')",
      to: "settingOf('') ?? settingOf(String(nodeId))",
    },
  ),
  rule(
    'the ISR can expand while an offline replica still needs truncation',
    'partitions/alter-partition',
    {
      from: 'if (proposed.isRecovering && !before.isRecovering)',
      to: 'if (proposed.isRecovering && (!before.isRecovering || members.length > 1))',
    },
  ),
  rule('a candidate must have the current broker epoch', 'partitions/elections', {
    from: '      image.brokers.get(nodeId)?.brokerEpoch === brokerEpoch &&\n',
    to: '      brokerEpoch >= 0n &&\n',
  }),
  rule(
    'cancelling a reassignment keeps a replica with all committed data',
    'partitions/reassignment',
    {
      from: '  if (lossError !== undefined) return kafkaErrors.INVALID_REPLICA_ASSIGNMENT.withMessage(lossError)\n',
      to: '',
    },
  ),
  rule('a broker must catch up to its registration before unfencing', 'brokers/broker-liveness', {
    from: 'if (wantFence || wantShutdown || !hasCaughtUp) return',
    to: 'if (wantFence || wantShutdown) return',
  }),
  rule('early fencing requires a closed stream', 'brokers/broker-liveness', {
    from: 'if (suspicion.isClosed) this.#fenceEarly',
    to: 'if (suspicion.sinceMs >= 0) this.#fenceEarly',
  }),
  rule('false-positive fencing is rate-limited', 'brokers/broker-liveness', {
    from: '    if (!this.#falseFences.mayFence(broker.nodeId, nowMs)) return\n',
    to: '',
  }),
  rule('fencing of dead brokers is not rate-limited', 'brokers/broker-liveness', {
    from: 'session.wasFencedEarly = true',
    to: 'this.#falseFences.record(broker.nodeId, nowMs)',
  }),
  rule(
    'controlled shutdown waits until all brokers know the new leaders',
    'brokers/broker-liveness',
    {
      from: '      if (other.metadataOffset < shutdown.index) return false\n',
      to: '',
    },
  ),
]
