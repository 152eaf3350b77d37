import { isError, mirrorStateConfig, mirrorTruncationConfig } from '@naru/model'
import { beforeEach, expect, it } from 'vitest'
import { emptyImage } from '../image.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { idOf, settingsWith, TestCluster } from '../testing/index.ts'
import { remoteStartOffsetOf, type StartOffsetUpdate } from './remote-start-offsets.ts'

let cluster: TestCluster
let key: { remoteLogId: string; topicId: string; partition: number }

beforeEach(() => {
  cluster = new TestCluster(1, 2)
  cluster.settings = { ...settingsWith(), hasRemoteStorage: true }
  cluster.topic([1], { 'remote.storage.enable': 'true' })
  const remoteLogId = cluster.image.remoteLogIds.get(idOf(1)) as string
  key = { remoteLogId, topicId: idOf(1), partition: 0 }
})

/** Returns the recorded offset, or the name of a rejection. */
function update(startOffset: bigint, change: Partial<StartOffsetUpdate> = {}) {
  const updates = [{ ...key, leaderEpoch: 0, startOffset, isInManifest: false, ...change }]
  const response = cluster.run({ type: 'updateStartOffsets', updates })
  return isError(response) ? response.name : remoteStartOffsetOf(cluster.image, key)
}

function alter(configs: Record<string, string>) {
  const changes = Object.entries(configs).map(
    ([name, value]) => ({ name, operation: 'set', value }) as const,
  )
  const result = cluster.run({
    type: 'alterTopicConfig',
    topic: 'orders',
    changes,
    validateOnly: false,
  })
  return isError(result) ? result.message : undefined
}

it('a recorded start offset only advances, until a manifest has it', () => {
  expect([update(5n), update(3n), update(8n)]).toEqual([5n, 5n, 8n])
  const restored = emptyImage()
  restoreImage(restored, imageRecords(cluster.image))
  expect(remoteStartOffsetOf(restored, key)).toBe(8n)
  expect([7n, 8n].map((offset) => update(offset, { isInManifest: true }))).toEqual([8n, 0n])
  expect(cluster.image.remoteStartOffsets.size).toBe(0)
})

it('ignores another leader epoch or remote log', () => {
  expect([update(5n, { leaderEpoch: 1 }), update(5n, { remoteLogId: 'old' })]).toEqual([0n, 0n])
})

it('is forgotten with its remote log', () => {
  update(5n)
  alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
  expect(cluster.image.remoteStartOffsets.size).toBe(0)
})

it('keeps a reversal from truncating below it', () => {
  update(5n)
  alter({ [mirrorStateConfig]: 'demoting' })
  const truncateTo = (offset: string) =>
    alter({ [mirrorStateConfig]: 'mirroring', [mirrorTruncationConfig]: offset })
  expect([truncateTo('4'), truncateTo('5')]).toEqual([expect.stringMatching(/store/), undefined])
})
