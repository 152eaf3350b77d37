import { resourceTypes } from '@naru/model'
import { expect, it } from 'vitest'
import { configKey } from '../image.ts'
import { TestCluster } from '../testing/cluster.ts'
import type { ConfigChange } from './setting-changes.ts'

const name = 'consumer.session.timeout.ms'

function altered(cluster: TestCluster, group: string, ...changes: ConfigChange[]) {
  return cluster.refused({ type: 'alterGroupConfig', group, changes, validateOnly: false })
}

it('keeps what a group has for itself, until that is taken back', () => {
  const cluster = new TestCluster(1)
  const own = () => cluster.image.configs.get(configKey(resourceTypes.group, 'g'))
  expect(altered(cluster, 'g', { name, operation: 'set', value: ' 050000' })).toBeUndefined()
  expect(own()).toEqual(new Map([[name, '50000']]))
  expect(altered(cluster, 'g', { name, operation: 'delete', value: null })).toBeUndefined()
  expect(own()).toBeUndefined()
})

it.each<[string, string, ConfigChange[]]>([
  ['INVALID_CONFIG', 'g', [{ name, operation: 'set', value: 'long' }]],
  ['INVALID_CONFIG', 'g', [{ name, operation: 'set', value: '0' }]],
  ['INVALID_CONFIG', 'g', [{ name, operation: 'append', value: '1' }]],
  ['INVALID_CONFIG', 'g', [{ name: 'retention.ms', operation: 'set', value: '1' }]],
  ['INVALID_REQUEST', 'g', [{ name, operation: 'set', value: null }]],
  ['INVALID_REQUEST', '', [{ name, operation: 'set', value: '50000' }]],
])('refuses with %s for %j: %j', (error, group, changes) => {
  const cluster = new TestCluster(1)
  expect(altered(cluster, group, ...changes)).toBe(error)
  expect(cluster.image.configs.size).toBe(0)
})
