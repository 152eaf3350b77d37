import type { Log, LogDirectory } from '@naru/log'
import { LeaderEpochs, PartitionFollower } from '@naru/partition'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { FollowerReplica, type FollowerReplicaOptions } from './follower-replica.ts'

it('reports the epoch of its last batch even after empty responses (KAFKA-15510)', () => {
  const epochs = new LeaderEpochs()
  const log = {
    logStartOffset: 0n,
    logEndOffset: 0n,
    pending: {},
    confirmedOffset: 0n,
    append() {},
  }
  const core = new PartitionFollower({
    leader: 1,
    leaderEpoch: 3,
    highWatermark: 0n,
    isRecovering: false,
  })
  const replica = new FollowerReplica({
    topicId: 't',
    partition: 0,
    core,
    onMoved() {},
    log: log as unknown as Log,
    directory: { disk: {} } as LogDirectory,
    derived: {
      epochs,
      async restoreProducers() {},
      replay: ({ leaderEpoch }) => epochs.assign(leaderEpoch, 0n),
    },
  } as Partial<FollowerReplicaOptions> as FollowerReplicaOptions)
  const leaderOffsets = { highWatermark: 0n, logStartOffset: 0n }
  expect(replica.subscribe(1)).toMatchObject({ lastEpoch: -1 })
  replica.handleAccepted({ id: 1, ...leaderOffsets })
  const records = encodeBatch([{ key: null, headers: [], value: null, timestamp: 0n }])
  records.writeInt32BE(2, 12)
  replica.handleBatches({ id: 1, ...leaderOffsets, records })
  log.logEndOffset = 1n
  replica.handleBatches({ id: 1, ...leaderOffsets, records: Buffer.alloc(0) })
  expect(replica.subscribe(2)).toMatchObject({ lastEpoch: 2, logEndOffset: 1n })
  replica.handleAccepted({ id: 2, ...leaderOffsets })
  replica.handleBatches({ id: 2, ...leaderOffsets, records: Buffer.alloc(0) })
  expect(replica.subscribe(3)).toMatchObject({ lastEpoch: 2, logEndOffset: 1n })
})
