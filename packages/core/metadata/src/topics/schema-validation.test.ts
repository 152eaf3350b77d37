import { expect, it } from 'vitest'
import { TestCluster } from '../testing/cluster.ts'

const enabled = { 'confluent.key.schema.validation': 'true' }

function clusterWithRegistry(): TestCluster {
  const cluster = new TestCluster(1)
  Object.assign(cluster.settings, { hasSchemaRegistry: true })
  return cluster
}

it('rejects schema validation without a registry', () => {
  expect(() => new TestCluster(1).topic([1], enabled)).toThrow(/INVALID_CONFIG|registry.url/)
  expect(() => clusterWithRegistry().topic([1], enabled)).not.toThrow()
})
