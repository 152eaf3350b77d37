import type { Command } from '@naru/metadata'
import { TestCluster } from '@naru/metadata/testing'
import { expect, it } from 'vitest'
import { MetadataStartOffsets } from './start-offset-registry.ts'

it.each([
  [100, [100]],
  [4_500, [2_000, 2_000, 500]],
])('records the start offsets of %i partitions in commands of %j', async (count, sizes) => {
  const commands: bigint[][] = []
  const submit = async ({ updates }: Extract<Command, { type: 'updateStartOffsets' }>) => {
    commands.push(updates.map(({ startOffset }) => startOffset))
    return {}
  }
  const { image } = new TestCluster(1)
  const registry = new MetadataStartOffsets({ image, submit } as never)
  const common = { remoteLogId: 'id', topicId: '', leaderEpoch: 0, isInManifest: false }
  const update = (partition: number, startOffset: bigint) =>
    registry.update({ ...common, partition, startOffset })
  const repeated = [update(0, 9n), update(0, 7n)]
  await Promise.all([...repeated, ...Array.from({ length: count }, (_, it) => update(it, 1n))])
  expect([commands.map(({ length }) => length), commands[0]?.[0]]).toEqual([sizes, 9n])
})
