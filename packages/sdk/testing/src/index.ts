/**
 * Starts real clusters from tests, without Docker or Java, for any test runner and Kafka client.
 *
 * Start with {@link startCluster}, which returns a {@link Cluster}.
 *
 * @example
 * ```ts
 * import { test } from 'node:test'
 * import { connect } from '@naru/client'
 * import { startCluster } from '@naru/testing'
 *
 * test('creates a topic', async () => {
 *   await using cluster = await startCluster()
 *   await using client = await connect(cluster.bootstrap)
 *   await client.admin.createTopic('orders')
 * })
 * ```
 *
 * @packageDocumentation
 */

export type {
  Broker,
  BrokerConfig,
  Cluster,
  ClusterOptions,
  Service,
  ServiceConfig,
} from './cluster.ts'
export { startCluster } from './cluster.ts'
