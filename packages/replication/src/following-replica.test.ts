import type { Log, LogDirectory } from '@naru/log'
import { LeaderEpochs, PartitionFollower } from '@naru/partition'
import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { FollowingReplica, type FollowingReplicaOptions } from './following-replica.ts'

it('names the epoch of the last batch in its log, however often its leader has sent nothing (KAFKA-15510)', () => {
  const epochs = new LeaderEpochs()
  const log = { logStartOffset: 0n, logEndOffset: 0n, confirmedOffset: 0n, append() {} }
  const core = new PartitionFollower({
    ...{ leader: 1, leaderEpoch: 3, highWatermark: 0n, isRecovering: false },
  })
  const replica = new FollowingReplica({
    ...{ topicId: 't', partition: 0, core, onMoved() {} },
    log: log as unknown as Log,
    directory: {} as LogDirectory,
    derived: { epochs, replay: ({ leaderEpoch }) => epochs.assign(leaderEpoch, 0n) },
  } as Partial<FollowingReplicaOptions> as FollowingReplicaOptions)
  const heard = { highWatermark: 0n, logStartOffset: 0n }
  expect(replica.subscribe(1)).toMatchObject({ lastEpoch: -1 })
  replica.accepted({ id: 1, ...heard })
  const records = encodeBatch([{ key: null, headers: [], value: null, timestamp: 0n }])
  records.writeInt32BE(2, 12)
  replica.received({ id: 1, ...heard, records })
  log.logEndOffset = 1n
  replica.received({ id: 1, ...heard, records: Buffer.alloc(0) })
  expect(replica.subscribe(2)).toMatchObject({ lastEpoch: 2, logEndOffset: 1n })
  replica.accepted({ id: 2, ...heard })
  replica.received({ id: 2, ...heard, records: Buffer.alloc(0) })
  expect(replica.subscribe(3)).toMatchObject({ lastEpoch: 2, logEndOffset: 1n })
})
