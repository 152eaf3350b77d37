import type { BrokerView, Client, ClusterView } from '@naru/client'
import { HttpError } from '@naru/service-kit'
import type { ProxyContext } from '../context.ts'
import { acts } from '../http/shapes.ts'
import { addCollection, clusterRoute, pathOf, type Resource } from './resources.ts'
import { replicaResources } from './topic-resources.ts'

export function addClusterRoutes(context: ProxyContext): void {
  const config = acts('describe', 'cluster')
  const route = `${clusterRoute}/brokers`
  addCollection(
    context,
    { kind: 'KafkaCluster', route: '/v3/clusters', item: '/:cluster_id', config },
    async (_, client) => [clusterResource(await client.admin.cluster.describe())],
  )
  addCollection(
    context,
    { kind: 'KafkaBroker', route, item: '/:broker_id', config },
    async (_, client) => (await liveBrokers(client)).map(brokerResource),
  )
  addCollection(
    context,
    { kind: 'KafkaReplica', route: `${route}/:broker_id/partition-replicas`, config },
    async ({ broker_id }, client) => {
      await requireBroker(client, broker_id)
      return (await client.admin.listTopics())
        .flatMap(({ name, partitions }) =>
          partitions.flatMap((entry) => replicaResources(name, entry)),
        )
        .filter(({ fields }) => fields['broker_id'] === broker_id)
    },
  )
}

export async function requireBroker(client: Client, id: number): Promise<void> {
  if (!(await liveBrokers(client)).some(({ nodeId }) => nodeId === id))
    throw new HttpError(404, `Broker ${id} not found`)
}

async function liveBrokers({ admin }: Client): Promise<BrokerView[]> {
  return (await admin.cluster.describe()).brokers.filter(({ isFenced }) => !isFenced)
}

function clusterResource({ clusterId, controller }: ClusterView): Resource {
  return {
    path: '',
    fields: { cluster_id: clusterId },
    links: {
      controller: controller < 0 ? undefined : pathOf('brokers', controller),
      // The ACL routes are not served, but generated clients require the link.
      acls: '/acls',
      brokers: '/brokers',
      broker_configs: '/broker-configs',
      consumer_groups: '/consumer-groups',
      topics: '/topics',
      partition_reassignments: '/topics/-/partitions/-/reassignment',
    },
  }
}

function brokerResource({ nodeId, host, port, rack }: BrokerView): Resource {
  const path = pathOf('brokers', nodeId)
  return {
    path,
    fields: { broker_id: nodeId, host, port, rack },
    links: { configs: `${path}/configs`, partition_replicas: `${path}/partition-replicas` },
  }
}
