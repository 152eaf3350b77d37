import { beforeEach, expect, it } from 'vitest'
import { cloneImage, emptyImage } from '../image.ts'
import { imageRecords, restoreImage } from '../records/image-records.ts'
import { replay } from '../records/replay.ts'
import { TestCluster } from '../testing/index.ts'
import { anyTopic, queuesOf, queueTopicsOf } from './queue-topics.ts'

const group = 'mailers'
let cluster: TestCluster

beforeEach(() => {
  cluster = new TestCluster(1)
  set('naru.share.defaults', 'queue')
})

function set(name: string, value: string) {
  const changes = [{ name, operation: 'set', value } as const]
  return cluster.errorOf({ type: 'alterGroupConfig', group, changes, validateOnly: false })
}

function alter(added: string[], removed: string[] = []) {
  cluster.runOrThrow({ type: 'alterQueueTopics', group, added, removed })
  return queueTopicsOf(cluster.image, group)
}

const names = (count: number) => Array.from({ length: count }, (_, index) => `topic-${index}`)

it('a queue may read any topic until its list is completed', () => {
  expect([...queuesOf(cluster.image, anyTopic)]).toEqual([group])
  expect(alter(['emails'])).toEqual([anyTopic, 'emails'])
  expect(alter(['faxes'], [anyTopic])).toEqual(['emails', 'faxes'])
  expect(alter([], ['emails', 'faxes'])).toEqual([])
  expect(cluster.image.queuesByTopic.size).toBe(0)
})

it('a snapshot restores the queues of each topic', () => {
  alter(['emails'], [anyTopic])
  const restored = emptyImage()
  restoreImage(restored, imageRecords(cloneImage(cluster.image)))
  expect(restored.queuesByTopic).toEqual(new Map([['emails', new Set([group])]]))
})

it('only a queue has a list, and no client can set it', () => {
  alter(['emails'], [anyTopic])
  expect(set('naru.share.topics', 'secrets')).toBe('INVALID_CONFIG')
  set('naru.share.defaults', 'kafka')
  expect(alter(['faxes'])).toEqual([])
  set('naru.share.defaults', 'queue')
  expect(alter([])).toEqual([anyTopic])
})

it('a list that is full becomes incomplete', () => {
  for (const name of names(101)) replay(cluster.image, { type: 'topic', topicId: name, name })
  expect(alter(names(100), [anyTopic])).not.toContain(anyTopic)
  expect(alter(names(101), [anyTopic])).toEqual([anyTopic, ...names(100).sort()])
})

it('the names of missing topics do not fill a list', () => {
  cluster.topic([1])
  expect(alter(['orders', ...names(200)], [anyTopic])).toEqual(['orders'])
})

it('no list is written while brokers of the baseline may fail to maintain it', () => {
  replay(cluster.image, { type: 'feature', name: 'naru.version', level: 14 })
  expect(alter(['emails'], [anyTopic])).toEqual([anyTopic])
})
