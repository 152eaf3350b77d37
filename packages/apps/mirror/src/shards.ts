/** Divides the work into a fixed number of shards, which workers share through a group. */
import { crc32c } from '@naru/base'
import type { GroupProtocol } from '@naru/client'

/**
 * Must never change. Each shard has a transactional id, by which a new owner fences the previous
 * one. With another count, a partition would get another id, and its old writer would not be
 * fenced.
 */
const shardCount = 16

export const allShards = Array.from({ length: shardCount }, (_, shard) => shard)

/** The partitions of a topic fall into consecutive shards, and so spread evenly over workers. */
export function shardOf(name: string, partition = 0): number {
  return (crc32c(Buffer.from(name)) + partition) % shardCount
}

/** A worker keeps copying during a rebalance, because both copy strategies fence zombies. */
export function shardProtocol(onAssigned: (shards: ReadonlySet<number>) => void): GroupProtocol {
  return {
    protocolType: 'mirror',
    protocols: () => [{ name: 'shards', metadata: Buffer.alloc(0) }],
    assign({ members }) {
      const memberIds = members.map(({ memberId }) => memberId).sort()
      const shardsOf = (index: number) =>
        allShards.filter((shard) => shard % members.length === index)
      return new Map(memberIds.map((memberId, index) => [memberId, Buffer.from(shardsOf(index))]))
    },
    onAssigned: ({ assignment }) => onAssigned(new Set(assignment)),
    onLost: () => onAssigned(new Set()),
  }
}
