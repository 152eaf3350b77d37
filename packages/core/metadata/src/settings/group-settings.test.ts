import { resourceTypes } from '@naru/model'
import { expect, it } from 'vitest'
import { configKey } from '../image.ts'
import { TestCluster } from '../testing/cluster.ts'
import type { ConfigChange } from './setting-changes.ts'

const name = 'consumer.session.timeout.ms'

function alter(cluster: TestCluster, group: string, ...changes: ConfigChange[]) {
  return cluster.errorOf({ type: 'alterGroupConfig', group, changes, validateOnly: false })
}

it('stores a group override until it is deleted', () => {
  const cluster = new TestCluster(1)
  const overrides = () => cluster.image.configs.get(configKey(resourceTypes.group, 'g'))
  expect(alter(cluster, 'g', { name, operation: 'set', value: ' 050000' })).toBeUndefined()
  expect(overrides()).toEqual(new Map([[name, '50000']]))
  expect(alter(cluster, 'g', { name, operation: 'delete', value: null })).toBeUndefined()
  expect(overrides()).toBeUndefined()
})

it.each<[string, string, ConfigChange[]]>([
  ['INVALID_CONFIG', 'g', [{ name, operation: 'set', value: 'long' }]],
  ['INVALID_CONFIG', 'g', [{ name, operation: 'set', value: '0' }]],
  ['INVALID_CONFIG', 'g', [{ name, operation: 'append', value: '1' }]],
  ['INVALID_CONFIG', 'g', [{ name: 'retention.ms', operation: 'set', value: '1' }]],
  ['INVALID_REQUEST', 'g', [{ name, operation: 'set', value: null }]],
  ['INVALID_REQUEST', '', [{ name, operation: 'set', value: '50000' }]],
])('rejects with %s for %j: %j', (error, group, changes) => {
  const cluster = new TestCluster(1)
  expect(alter(cluster, group, ...changes)).toBe(error)
  expect(cluster.image.configs.size).toBe(0)
})
