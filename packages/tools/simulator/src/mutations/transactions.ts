/** Mutations of the transaction coordinator and of the partitions and groups that take part. */
import type { Mutation } from './mutation.ts'

const coordinator = (name: string) => `packages/core/transaction-coordinator/src/${name}.ts`
const groups = (name: string) => `packages/core/group-coordinator/src/${name}.ts`
const partition = (name: string) => `packages/core/partition/src/${name}.ts`
const log = (name: string) => `packages/server/log/src/${name}.ts`
const coordinators = (name: string) => `packages/server/coordinators/src/${name}.ts`
const replicas = (name: string) => `packages/server/replicas/src/${name}.ts`
const participantTests = 'packages/server/replicas/src/transactions'

export const transactionMutations: readonly Mutation[] = [
  {
    rule: 'a transactional write is verified with the coordinator',
    file: replicas('transactions/verification'),
    from: 'if (!producers.hasOpenTransaction(producer)) {',
    to: 'if (false) {',
  },
  {
    rule: 'a marker invalidates a verification in flight',
    file: partition('verifications'),
    from: 'if (!isNext) this.end(guard)',
    to: '',
    detectedBy: participantTests,
  },
  {
    rule: 'a leader change invalidates a verification in flight',
    file: replicas('transactions/verification'),
    from: 'if (replica.leaderReplica !== leaderReplica)',
    to: 'if (false)',
    detectedBy: participantTests,
  },
  {
    rule: 'a transactional write is acknowledged once replicated',
    file: replicas('records/append'),
    from: 'this.#acknowledge(outcome, -1)',
    to: 'this.#acknowledge(outcome, this.#request.acks)',
  },
  {
    rule: 'a marker is acknowledged once replicated',
    file: coordinators('transactions/write-marker'),
    from: '{ acks: -1,',
    to: '{ acks: 1,',
  },
  {
    rule: 'a marker with a stale producer epoch is rejected',
    file: partition('producer-state'),
    from: 'if (marker.producerEpoch < minEpoch)',
    to: 'if (false)',
    detectedBy: participantTests,
  },
  {
    rule: 'a marker of a deposed coordinator is rejected',
    file: partition('producer-state'),
    from: 'marker.coordinatorEpoch >= entry.coordinatorEpoch',
    to: 'true',
    detectedBy: participantTests,
  },
  {
    rule: 'a producer with an open transaction does not expire',
    file: partition('producer-state'),
    from: ' && entry.transactionFirstOffset === undefined',
    to: '',
    detectedBy: participantTests,
  },
  {
    rule: 'read_committed ends at the last stable offset',
    file: replicas('records/fetch'),
    from: 'isReadCommitted ? result.lastStableOffset : ',
    to: '',
  },
  {
    rule: 'followers compute the last stable offset',
    file: replicas('partitions/readable-replica'),
    from: 'unstable.advance(logStartOffset, highWatermark)',
    to: 'highWatermark',
  },
  {
    rule: 'a transaction is unstable until its marker is replicated',
    file: partition('unstable-transactions'),
    from: 'this.#unreplicated.push(range)',
    to: '',
  },
  {
    rule: 'a deleted transaction does not hold back the last stable offset',
    file: partition('unstable-transactions'),
    from: 'lastOffset >= logStartOffset',
    to: 'true',
    detectedBy: participantTests,
  },
  {
    rule: 'snapshots contain open transactions',
    file: partition('producer-snapshot'),
    from: 'entry.transactionFirstOffset ?? -1n',
    to: '-1n',
  },
  {
    rule: 'snapshots contain the abort index',
    file: replicas('partitions/partition-state'),
    from: 'this.aborted.restore(snapshot.abortIndex)',
    to: '',
  },
  {
    rule: 'abort lookups include the pages on disk',
    file: log('transactions/abort-index'),
    from: 'lastOffset >= from && firstOffset < to',
    to: 'false',
  },
  {
    rule: 'compaction stops at the last stable offset',
    file: replicas('cleanup/compaction-task'),
    from: 'role.lastStableOffset, log.compactionLimit ?? role.lastStableOffset',
    to: 'role.highWatermark, log.compactionLimit ?? role.highWatermark',
    detectedBy: participantTests,
  },
  {
    rule: 'compaction discards aborted records',
    file: log('compaction/log-compactor'),
    from: 'aborted.transactionOf(header) !== undefined',
    to: 'false',
  },
  {
    rule: 'a marker outlives the records of its transaction',
    file: log('compaction/log-compactor'),
    from: 'hasBatches || ',
    to: '',
    detectedBy: participantTests,
  },
  {
    rule: 'markers are retained while a replica is out of sync',
    file: replicas('cleanup/compaction-task'),
    from: 'hasLaggingReplica: hasLaggingReplica(replica)',
    to: 'hasLaggingReplica: false',
    detectedBy: participantTests,
  },
  {
    rule: 'aborted offsets are discarded',
    file: groups('offsets/pending-offsets'),
    from: 'isCommit && !isSuperseded',
    to: '!isSuperseded',
  },
  {
    rule: 'the last offset commit in the log wins',
    file: groups('offsets/committed-offsets'),
    from: 'this.#pending.supersede(record)',
    to: '',
  },
  {
    rule: 'loaded transactional offsets are pending until their marker',
    file: coordinators('runtime/resident-state'),
    from: 'core.replay(record, producerId)',
    to: 'core.replay(record)',
  },
  {
    rule: 'requireStable rejects pending offsets',
    file: coordinators('groups/offset-query'),
    from: 'if (requireStable)',
    to: 'if (false)',
  },
  {
    rule: 'the transaction coordinator fences stale epochs',
    file: coordinator('transitions'),
    from: 'producerEpoch === current.producerEpoch && ',
    to: '',
  },
  {
    rule: 'a new producer instance aborts the ongoing transaction',
    file: coordinator('transitions'),
    from: "if (current?.state === 'Ongoing') return",
    to: 'if (false) return',
  },
  {
    rule: 'markers are written only after the decision is committed',
    file: coordinator('transaction-coordinator'),
    from: 'this.#writeMarkersOnceCommitted(transaction, nowMs)',
    to: 'this.#ports.writeMarkers(transaction)',
  },
  {
    rule: 'a new transaction coordinator resumes markers and timeouts',
    file: coordinator('transaction-coordinator'),
    from: 'return\n    this.#onStateEntered(transaction, time)',
    to: 'return',
  },
  {
    rule: 'an abandoned transaction times out',
    file: coordinator('transaction-coordinator'),
    from: 'nowMs + timeoutMs - elapsedMs',
    to: 'Infinity',
  },
  {
    rule: 'markers are retried until they are written',
    file: coordinators('transactions/marker-channel'),
    from: 'if (remaining.length === 0) return',
    to: 'return',
  },
]
