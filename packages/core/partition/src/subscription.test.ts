import { isError } from '@naru/model'
import { expect, it } from 'vitest'
import { LeaderEpochs } from './leader-epochs.ts'
import { FollowerLinks } from './links/follower-links.ts'
import { PartitionLeader } from './partition-leader.ts'

const registration = {
  replicas: [1, 2],
  isr: [1, 2],
  leaderEpoch: 0,
  partitionEpoch: 0,
  minIsr: 2,
  isRecovering: false,
}

it.each([true, false])(
  'unacknowledged offsets of a new subscription do not advance the high watermark (flushed: %s)',
  (isFlushed) => {
    const leader = new PartitionLeader({
      topicId: 't',
      links: new FollowerLinks(5_000),
      nodeId: 1,
      registration: { ...registration, isFlushed },
      offsets: { logStartOffset: 0n, highWatermark: 0n, logEndOffset: 0n },
      brokers: {
        epochOf: () => 1n,
        isActive: () => true,
        isReachable: () => true,
        shareHost: () => false,
        impairmentOf: () => 0,
      },
      maxLagMs: 5_000,
      nowMs: 0,
    })
    const epochs = new LeaderEpochs()
    epochs.assign(0, 0n)
    leader.onAppend(8n)
    leader.updateLocalOffsets({ logEndOffset: 8n, flushedOffset: 8n })
    // The follower appended these records before its stream closed, but has not written them yet.
    const request = { nodeId: 2, brokerEpoch: 1n, leaderEpoch: 0, lastEpoch: 0 }
    const offsets = { logEndOffset: 8n, flushedOffset: 0n }
    const response = leader.subscribe({ ...request, ...offsets }, epochs, 10)
    expect(leader.highWatermark).toBe(0n)
    if (isError(response)) throw new Error(response.name)
    if (response.kind !== 'accepted') throw new Error(response.kind)
    const acknowledged = { logEndOffset: 8n, flushedOffset: isFlushed ? 8n : 0n }
    leader.updateFollowerOffsets(response.progress, acknowledged, 20)
    expect(leader.highWatermark).toBe(8n)
  },
)
