import {
  mirrorStateConfig as name,
  resourceTypes,
  mirrorTruncationConfig as truncation,
} from '@naru/model'
import { beforeEach, expect, it } from 'vitest'
import { configKey } from '../image.ts'
import { toIncrementalChanges } from '../settings/configs.ts'
import { TestCluster } from '../testing/cluster.ts'

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1)
})

const alter = (configs: Record<string, string | null>) =>
  cluster.errorOf({
    type: 'alterTopicConfig',
    topic: 'orders',
    changes: Object.entries(configs).map(([name, value]) => {
      return { name, operation: value === null ? 'delete' : 'set', value }
    }),
    validateOnly: false,
  })

const change = (value: string | null) => alter({ [name]: value })

it('advances the state of a mirror topic one step at a time, and never back', () => {
  cluster.topic([1], { [name]: 'mirroring' })
  const steps = [null, 'none', 'mirroring', 'promoting', 'mirroring', null, 'mirroring']
  const accepted = steps.map((value) => change(value) === undefined)
  expect(accepted).toEqual([false, false, true, true, false, true, false])
})

it('keeps the state when the other configs are replaced', () => {
  cluster.topic([1], { [name]: 'mirroring' })
  expect(toIncrementalChanges(cluster.image, 'orders', [])).toEqual([])
})

it('truncates a reversed topic in new leader epochs, and at no other time', () => {
  cluster.topic([1])
  const truncate = (value: string) => alter({ [name]: 'mirroring', [truncation]: value })
  expect(truncate('5')).toBe('INVALID_CONFIG')
  expect(change('demoting')).toBeUndefined()
  const rejected = [change('mirroring'), change(null), truncate('5,5'), truncate('5:0')]
  expect([...rejected, alter({ [truncation]: '5' })]).toEqual(Array(5).fill('INVALID_CONFIG'))
  expect(truncate('5')).toBeUndefined()
  const [{ leaderEpoch } = { leaderEpoch: -1 }] =
    cluster.image.topics.get('orders')?.partitions ?? []
  expect(leaderEpoch).toBe(1)
  const configs = cluster.image.configs.get(configKey(resourceTypes.topic, 'orders'))
  expect(configs?.get(truncation)).toBe('5:1')
  expect([truncate('0'), alter({ [truncation]: null })]).toEqual(Array(2).fill('INVALID_CONFIG'))
  expect(toIncrementalChanges(cluster.image, 'orders', [])).toEqual([])
})
