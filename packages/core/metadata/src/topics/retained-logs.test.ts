import { deleteDelayKey, isError, upgradeTypes } from '@naru/model'
import { beforeEach, expect, it } from 'vitest'
import type { Command } from '../commands/commands.ts'
import { emptyImage } from '../image.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { decodeMetadataRecords, encodeMetadataRecords } from '../records/records.ts'
import { replay } from '../records/replay.ts'
import { baselineLevel, naruVersion } from '../settings/feature-levels.ts'
import { idOf, settingsWith, TestCluster } from '../testing/cluster.ts'
import { maxRetainedLogs, type RetainedLog, retainedLogs } from './retained-logs.ts'

const dayMs = 86_400_000
let cluster: TestCluster

beforeEach(() => {
  cluster = new TestCluster(1, 2)
  cluster.settings = { ...settingsWith(), hasRemoteStorage: true }
})

/** Returns the message of a rejection. */
function run(command: Command): string | undefined {
  const response = cluster.run(command)
  return isError(response) ? response.message : undefined
}

function create(name: string, settings: Record<string, string>) {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
  const topic = { name, partitions: 3, replicationFactor: 2, assignments: [], configs }
  return run({
    type: 'createTopic',
    topic,
    topicId: idOf(Number(cluster.index)),
    validateOnly: false,
  })
}

/** Returns the id of the remote log. */
function createAndDelete(): string {
  create('orders', { 'remote.storage.enable': 'true' })
  const [remoteLogId = ''] = cluster.image.remoteLogIds.values()
  cluster.runOrThrow({ type: 'deleteTopic', name: 'orders', topicId: idOf(0) })
  return remoteLogId
}

function setDelay(value: string, broker = '') {
  const changes = [{ name: deleteDelayKey, operation: 'set', value }] as const
  return run({ type: 'alterBrokerConfig', broker, changes, validateOnly: false })
}

const beginRestore = (id: string) =>
  create('copy', { 'naru.mirror.state': 'mirroring', 'naru.mirror.origin': `${id}/0/retained` })
const expire = (remoteLogId: string) =>
  run({ type: 'releaseRemoteLog', remoteLogId, isExpiry: true })
const erase = (remoteLogId: string) =>
  run({ type: 'releaseRemoteLog', remoteLogId, isExpiry: false })
const retainedIds = () => retainedLogs(cluster.image).map(({ remoteLogId }) => remoteLogId)

it('retains a deleted topic for a day, whatever the delay is changed to later', () => {
  const remoteLogId = createAndDelete()
  setDelay('0')
  createAndDelete()
  cluster.nowMs += dayMs - 1
  expire(remoteLogId)
  run({ type: 'confirmRemoteLogDeletion', remoteLogId })
  expect(retainedIds()).toEqual([remoteLogId])
  cluster.nowMs++
  expire(remoteLogId)
  expect([retainedIds(), cluster.image.deletedRemoteLogs.size]).toEqual([[], 2])
})

it('keeps the deadline and the definition of the topic in a snapshot', () => {
  setDelay('500')
  createAndDelete()
  const image = emptyImage()
  restoreImage(image, decodeMetadataRecords(encodeMetadataRecords(imageRecords(cluster.image))))
  expect(retainedLogs(image)[0]?.retained).toMatchObject({
    expiresAtMs: BigInt(cluster.nowMs + 500),
    partitions: 3,
    replicationFactor: 2,
    configs: [{ name: 'remote.storage.enable', value: 'true' }],
  })
})

it('rejects a delay for one broker, and one whose deadline would overflow', () => {
  expect(setDelay('5', '1')).toContain('cluster-wide')
  expect(setDelay('9223372036854775807')).toContain(deleteDelayKey)
})

it('neither expires nor erases a topic while it is being restored', () => {
  const id = createAndDelete()
  expect(beginRestore(id)).toBeUndefined()
  cluster.nowMs += dayMs
  for (const release of [expire, erase]) expect(release(id)).toContain('being restored as copy')
  run({ type: 'deleteTopic', name: 'copy', topicId: idOf(0) })
  expire(id)
  expect(retainedIds()).toEqual([])
})

it('begins no restore of a topic that was released after its manifests were read', () => {
  const id = createAndDelete()
  erase(id)
  expect(beginRestore(id)).toContain('expired or been erased')
})

it('releases the oldest topic that is not being restored once it retains too many', () => {
  const [first, second] = [createAndDelete(), createAndDelete()]
  beginRestore(first)
  const log = retainedLogs(cluster.image)[0] as RetainedLog
  for (let count = 2; count < maxRetainedLogs; count++)
    replay(cluster.image, { type: 'removeRemoteLog', ...log, remoteLogId: `log-${count}` })
  const last = createAndDelete()
  expect(retainedIds()).toHaveLength(maxRetainedLogs)
  expect([first, second, last].filter((id) => retainedIds().includes(id))).toEqual([first, last])
})

it('returns to the baseline level only without retained topics, and retains none there', () => {
  const updates = [
    { name: naruVersion, level: baselineLevel, upgradeType: upgradeTypes['safe-downgrade'] },
  ]
  const downgrade = () => run({ type: 'updateFeatures', updates, validateOnly: false })
  const id = createAndDelete()
  expect(downgrade()).toContain('naru storage erase orders')
  erase(id)
  expect(downgrade()).toBeUndefined()
  createAndDelete()
  expect(retainedIds()).toEqual([])
})
