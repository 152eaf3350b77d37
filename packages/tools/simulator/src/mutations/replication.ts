/** Mutations of partition replication: the I/O layer and the state machine rules it depends on. */
import type { Mutation } from './mutation.ts'

const replication = (name: string) => `packages/server/replication/src/${name}.ts`
const partition = (name: string) => `packages/core/partition/src/${name}.ts`
const replicas = (name: string) => `packages/server/replicas/src/${name}.ts`

const followerRules: readonly Mutation[] = [
  {
    rule: 'a follower acknowledges only confirmed offsets',
    file: replication('follower-replica'),
    from: '    return { id: this.#id, durableStartOffset, ...offsetsOf(this.#log) }\n',
    to: '    const { logEndOffset } = this.#log\n    return { id: this.#id, durableStartOffset, logEndOffset, flushedOffset: logEndOffset }\n',
  },
  {
    rule: 'D4: a follower truncates its divergent suffix',
    file: replication('follower-replica'),
    from: '() => this.#options.directory.truncate(this.#log, endOffset)',
    to: 'async () => {}',
  },
  {
    rule: 'D7: a follower caps its high watermark at its log end offset',
    file: partition('partition-follower'),
    from: '    const capped = min(highWatermark, logEndOffset)\n',
    to: '    const capped = highWatermark + logEndOffset - logEndOffset\n',
  },
  {
    rule: 'D16: a reset log starts at a batch boundary',
    file: partition('partition-follower'),
    from: "    return isWithin ? 'within' : 'gap'\n",
    to: "    return isWithin ? 'gap' : 'gap'\n",
  },
  {
    rule: 'D16: a log start offset update during a checkpoint is not lost',
    file: replication('follower-replica'),
    from: '        if (this.#log.logStartOffset < offset || this.#isClosed) return\n',
    to: '        return\n',
    detectedBy: 'packages/server/replicas/src/partitions/deleted-records.test.ts',
  },
  {
    rule: 'D16: an electable replica keeps its log end offset',
    file: replication('follower-replica'),
    from: '    if (logEndOffset < startOffset)\n',
    to: '    if (logEndOffset <= startOffset)\n',
  },
  {
    rule: 'KIP-73: a raised throttle rate takes effect immediately',
    file: replication('throttle'),
    from: '    this.#timer?.cancel()\n    this.#timer = undefined\n    this.#serve()\n',
    to: '    this.#timer?.cancel()\n    this.#timer = undefined\n',
  },
  {
    rule: 'a follower acknowledges again when its flush mode has changed',
    file: replicas('partitions/local-replica'),
    from: '    ;(this.leaderReplica ?? this.followerReplica)?.onLogConfirmed()\n',
    to: '',
  },
  {
    rule: 'a stream to an unresponsive leader is closed',
    file: replication('leader-stream'),
    from: '      if (this.#pingsLeft-- <= 0) {\n',
    to: '      if (maxMissedPings < 0) {\n',
  },
  {
    rule: 'a broken stream is reopened',
    file: replication('leader-stream'),
    from: '    if (!this.isEmpty) this.#reconnect()\n',
    to: '',
  },
]

const leaderRules: readonly Mutation[] = [
  {
    rule: 'a leader counts only its confirmed offsets',
    file: replication('leader-replica'),
    from: '    this.#afterUpdate(this.core.updateLocalOffsets(offsetsOf(this.log)))\n',
    to: '    const { logEndOffset } = this.log\n    this.#afterUpdate(this.core.updateLocalOffsets({ logEndOffset, flushedOffset: logEndOffset }))\n',
  },
  {
    rule: 'D3: a diverging follower is sent no records',
    file: partition('partition-leader'),
    from: "    if (end !== undefined) return { kind: 'diverging', ...end }\n",
    to: '    void end\n',
  },
  {
    rule: 'unflushed offsets of a subscription count only once acknowledged',
    file: partition('partition-leader'),
    from: '      offsets: { logEndOffset: flushedOffset, flushedOffset },\n',
    to: '      offsets: { logEndOffset: request.logEndOffset, flushedOffset },\n',
    detectedBy: 'packages/core/partition',
  },
  {
    rule: 'D9: the high watermark does not advance below minIsr',
    file: partition('partition-leader'),
    from: '    if (!this.hasMinIsr) return false\n',
    to: '',
  },
  {
    rule: 'D9: the high watermark waits for the maximal ISR',
    file: partition('partition-leader'),
    from: 'local.logEndOffset\n    for (const id of this.#isr.maximal) {\n',
    to: 'local.logEndOffset\n    for (const id of this.#isr.members) {\n',
  },
  {
    rule: 'a rejected proposal may still take effect',
    file: partition('isr-state'),
    from: '    this.#pending = undefined\n    return true\n  }\n}',
    to: '    this.#pending = undefined\n    this.#maximal = this.#members\n    return true\n  }\n}',
  },
  {
    rule: 'D11: joining the ISR requires all committed records',
    file: partition('isr-policy'),
    from: '    const isCaughtUp = offset >= highWatermark && offset >= epochStartOffset\n',
    to: '    const isCaughtUp = offset >= 0n\n',
  },
  {
    rule: 'replication starts at the log end offset of the follower',
    file: replication('serving-stream'),
    from: '      const nextOffset = subscription.logEndOffset\n',
    to: '      const nextOffset = leaderReplica.core.logEndOffset\n',
  },
  {
    rule: 'an out-of-range follower receives the current log start offset',
    file: replication('serving-stream'),
    from: '    const { logStartOffset } = feed.leaderReplica.log\n',
    to: '    const { logStartOffset } = feed.leaderReplica.core\n',
  },
  {
    rule: 'early subscriptions are retried on becoming leader',
    file: replication('serving-stream'),
    from: '      if (subscription !== undefined) this.#subscribe(subscription)\n',
    to: '',
  },
  {
    rule: 'early subscriptions are retried when the replica set changes',
    file: replicas('partitions/local-replica'),
    from: '      leaderReplica.updateRegistration(assignment)\n      this.deps.onLeadership(this)\n',
    to: '      leaderReplica.updateRegistration(assignment)\n',
  },
  {
    rule: 'a process does not assume leaderships of its previous incarnation',
    file: replicas('partitions/assignments'),
    from: '    const isApplicable = partition.leader !== deps.nodeId || isRegistered()\n',
    to: '    const isApplicable = true || partition.leader !== deps.nodeId || isRegistered()\n',
    detectedBy: 'packages/server/replicas/src/partitions/partitions.test.ts',
  },
  {
    rule: 'an unregistered broker backs off before proposing ISR changes',
    file: replicas('partitions/isr-proposals'),
    from: '      await sleep(clock, retryBackoffMs)\n',
    to: '',
    detectedBy: 'packages/server/replicas/src/partitions/isr-proposals.test.ts',
  },
]

const flushRules: readonly Mutation[] = [
  {
    rule: 'a power loss is assumed to lose unflushed data',
    file: 'packages/core/metadata/src/brokers/registration.ts',
    from: "shutdownKind === 'os-crash' && !partition.isFlushed",
    to: "shutdownKind === 'unknown' && !partition.isFlushed",
  },
  {
    rule: 'disabling flush clears the flushed flag of the partitions',
    file: 'packages/core/metadata/src/settings/configs.ts',
    from: '{ isMinIsrChange, isFlushed: false }',
    to: '{ isMinIsrChange }',
  },
]

const clientRules: readonly Mutation[] = [
  {
    rule: 'the Produce handler passes acks=all on to the replica',
    file: 'packages/server/kafka-api/src/handlers/produce.ts',
    from: 'const { acks, timeoutMs } = request',
    to: 'const { timeoutMs } = request, acks = Math.abs(request.acks)',
  },
  {
    rule: 'acks=all waits for all in-sync replicas',
    file: replicas('partitions/local-replica'),
    from: '    else leaderReplica.whenCommitted(endOffset, timeoutMs, done)\n',
    to: '    else leaderReplica.whenWritten(endOffset, timeoutMs, done)\n',
  },
  {
    rule: 'a replica reassigned away and back uses its assigned directory',
    file: replicas('partitions/replica-set'),
    from: '      if (this.#isSettled && this.#isInWrongDirectory(replicas[number], partition))\n        await this.#removeReplica(replicas, number)\n',
    to: '',
    detectedBy: 'packages/server/replicas/src/partitions/partitions.test.ts',
  },
  {
    rule: 'a possibly deposed leader does not return OFFSET_OUT_OF_RANGE',
    file: replicas('records/fetch'),
    from: '      isCurrent = await metadata.isCurrent()\n',
    to: '      isCurrent = true\n',
    detectedBy: 'packages/server/replicas/src/records/follower-reads.test.ts',
  },
  {
    rule: 'consumers read only below the high watermark',
    file: replicas('records/fetch'),
    from: '  if (fetchOffset >= readableEnd(base, request)) {\n',
    to: '  if (false) {\n',
    and: { from: 'upTo: readableEnd(base, request),', to: 'upTo: log.logEndOffset,' },
  },
  {
    rule: 'follower fetches return only committed records',
    file: partition('partition-follower'),
    from: '    return min(this.#highWatermark, writtenOffset)\n',
    to: '    return writtenOffset\n',
  },
  {
    rule: 'follower fetches return only written records',
    file: partition('partition-follower'),
    from: '    return min(this.#highWatermark, writtenOffset)\n',
    to: '    return this.#highWatermark\n',
    detectedBy: 'packages/core/partition',
  },
  {
    rule: 'after an unclean election a follower serves fetches only once reconciled',
    file: partition('partition-follower'),
    from: '    if (!this.#matchesLeader) return undefined\n',
    to: '',
    detectedBy: 'packages/server/replicas/src/records/follower-reads.test.ts',
  },
  {
    rule: 'a follower serves no fetches during a log reset',
    file: replication('follower-replica'),
    from: '    if (this.#pendingChange !== undefined || this.#isClosed) return undefined\n    return this.core.readableEnd',
    to: '    if (this.#isClosed) return undefined\n    return this.core.readableEnd',
    detectedBy: 'packages/server/replicas/src/records/follower-reads.test.ts',
  },
  {
    rule: 'delayed fetches on a follower wake when the high watermark advances',
    file: replication('follower-replica'),
    from: '    this.#notifiedEnd = readableEnd\n    this.#options.onMoved()\n',
    to: '    this.#notifiedEnd = readableEnd\n',
    detectedBy: 'packages/server/replicas/src/records/follower-reads.test.ts',
  },
  {
    rule: 'delayed fetches complete when the replica stops following',
    file: replicas('partitions/local-replica'),
    from: '    followerReplica.end()\n    this.#wakeWatchers()\n',
    to: '    followerReplica.end()\n',
    detectedBy: 'packages/server/replicas/src/records/follower-reads.test.ts',
  },
  {
    rule: 'a fetch ahead of the follower is delayed',
    file: replicas('records/fetch'),
    from: '  const hasFailed = error !== kafkaErrors.NONE && !isEarly\n',
    to: '  const hasFailed = error !== kafkaErrors.NONE\n',
    detectedBy: 'packages/server/replicas/src/records/follower-reads.test.ts',
  },
  {
    rule: 'followers reject fetches from clients without KIP-392 support',
    file: replicas('partitions/local-replica'),
    from: "if (!allowFollower || phase.name !== 'follower')",
    to: "if (phase.name !== 'follower')",
    detectedBy: 'packages/server/replicas/src/records/follower-reads.test.ts',
  },
  {
    rule: 'a fetch redirected to a preferred read replica completes immediately',
    file: replicas('records/fetch'),
    from: '  return !hasFailed && divergingEpoch === null && preferredReplica === undefined\n',
    to: '  return !hasFailed && divergingEpoch === null\n',
    detectedBy: 'packages/server/replicas/src/records/follower-reads.test.ts',
  },
  {
    rule: 'a recreated topic is distinguished by its topic id',
    file: replicas('partitions/partitions'),
    from: '    return replica?.topicId === topicId ? replica : undefined\n',
    to: '    return replica\n',
    detectedBy: 'packages/server/replicas/src/partitions/partitions.test.ts',
  },
  {
    rule: 'a producer snapshot retains every batch that may be retried',
    file: partition('producer-snapshot'),
    from: '    writeBatches(trailer, batches.slice(0, -1))\n',
    to: '    writeBatches(trailer, [])\n',
  },
  {
    rule: 'a log is loaded before its deletion, or not at all',
    file: 'packages/server/log/src/log-directory.ts',
    from: '      state.loading ??= this.#runExclusive(log, () => this.#load(log, derived, state))\n',
    to: '      state.loading ??= this.#load(log, derived, state)\n',
  },
]

const rejectionRules: readonly Mutation[] = [
  {
    rule: 'D20: a batch behind a rejected one is held back',
    file: replicas('partitions/leader-append'),
    from: '    if (heldBack !== undefined) return heldBack\n',
    to: '',
    detectedBy: 'packages/server/replicas/src/records/rejections.test.ts',
  },
  {
    rule: 'D20: a rejection counts even if the batch has reached no replica',
    file: replicas('records/produce'),
    from: '    partitions.rejections.record(request, request.bytes, replica)\n',
    to: '',
    detectedBy: 'packages/server/replicas/src/records/rejections.test.ts',
  },
  {
    rule: 'D20: a new leader infers what its predecessor rejected',
    file: replicas('partitions/leader-append'),
    from: ' ?? rejections.infer(replica, header, leadership)',
    to: '',
    detectedBy: 'packages/server/replicas/src/records/rejections.test.ts',
  },
  {
    rule: 'D20: holding a batch back does not prolong the rejection',
    file: partition('rejected-batches'),
    from: ' || error === heldBack',
    to: '',
    detectedBy: 'packages/core/partition/src/rejected-batches.test.ts',
  },
]

const lossRules: readonly Mutation[] = [
  {
    rule: 'loss: missing logs are reported before the broker is unfenced',
    file: replicas('partitions/lost-replicas'),
    from: '      ...partitions.missingReplicas(),\n',
    to: '',
  },
  {
    rule: 'loss: a replica with missing records cannot lead, even as the last ISR member',
    file: 'packages/core/metadata/src/brokers/lost-replicas.ts',
    from: '  if (isMissing && replicas.length > 1) return true\n',
    to: '',
    detectedBy: 'packages/core/metadata/src/brokers/lost-replicas.test.ts',
  },
  {
    rule: 'loss: a quarantined log is not reported missing',
    file: 'packages/server/log/src/recovery/recovery.ts',
    from: '...quarantined, ',
    to: '',
    detectedBy: 'packages/server/replicas/src/partitions/partitions.test.ts',
  },
  {
    rule: 'loss: emptying a replica bumps the leader epoch',
    file: 'packages/core/metadata/src/brokers/lost-replicas.ts',
    from: "    const isWiped = lost === 'everything' && !request.isStarting\n",
    to: '    const isWiped = false\n',
    detectedBy: 'packages/core/metadata/src/brokers/lost-replicas.test.ts',
  },
  {
    rule: 'loss: a corrupt batch ends its subscription but not the stream',
    file: replication('leader-stream'),
    from: '      this.#handleCorruptBatch(replica)\n',
    to: '      this.#stream?.reset()\n',
    detectedBy: 'packages/server/replication/src/leader-stream.test.ts',
  },
  {
    rule: 'loss: a removed replica neither leads nor follows, even while loading',
    file: replicas('partitions/local-replica'),
    from: "    this.#enter({ name: 'removed', work: pendingWork(this.#phase), error })\n",
    to: '',
    detectedBy: 'packages/server/replicas/src/partitions/partitions.test.ts',
  },
  {
    rule: 'repair: only batches of the same leader epoch replace damaged ones',
    file: replicas('repair/intact-batches'),
    from: 'leaderEpoch === replica.epochOf(offset)',
    to: 'true',
    detectedBy: 'packages/server/replicas/src/repair/replica-repairs.slow.test.ts',
  },
  {
    rule: 'repair: a compacted log adopts no records from a peer that has compacted less',
    file: replicas('repair/range-repair'),
    from: 'state.cleanOffset >= target && ',
    to: '',
    detectedBy: 'packages/server/replicas/src/repair/replica-repairs.slow.test.ts',
  },
]

export const replicationMutations: readonly Mutation[] = [
  ...followerRules,
  ...leaderRules,
  ...flushRules,
  ...clientRules,
  ...rejectionRules,
  ...lossRules,
]
