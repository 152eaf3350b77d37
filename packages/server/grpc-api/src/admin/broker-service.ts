import type { BrokerHealth } from '@naru/admin'
import type { Client, LogDirectoryView } from '@naru/client'
import type { BrokerImage, MetadataImage } from '@naru/metadata'
import { isError, type NodeId } from '@naru/model'
import type { BrokerSummary, LogDirectory } from '@naru/proto/admin'
import { lookupBroker } from '../calls/local-metadata.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'

export interface BrokerPorts {
  readonly image: MetadataImage
  readonly health: Pick<BrokerHealth, 'checkSafeToStop'>
}

export function brokerService({
  image,
  health,
}: BrokerPorts): Service<'naru.admin.v1.BrokerService'> {
  /** Wraps a handler with the lookup of the broker that the request names. */
  const withBroker =
    <Q extends { readonly nodeId: NodeId }, R>(
      handle: (broker: BrokerImage, admin: Client['admin']['cluster'], request: Q) => Promise<R>,
    ) =>
    async (request: Q, { caller, signal }: CallContext) => {
      const broker = lookupBroker(image, request.nodeId, 'node_id')
      if (isError(broker)) return broker
      return handle(broker, caller.client.withSignal(signal).admin.cluster, request)
    }
  return {
    name: 'naru.admin.v1.BrokerService',
    unary: {
      ListBrokers: async () => {
        const brokers = [...image.brokers.values()].sort((a, b) => a.nodeId - b.nodeId)
        return { brokers: summarizeBrokers(image, brokers) }
      },
      GetBroker: withBroker(async (broker, admin) => {
        const directories = broker.isFenced ? [] : await admin.logDirectories(broker.nodeId)
        const [summary] = summarizeBrokers(image, [broker])
        return { broker: summary, logDirectories: directories.map(directoryMessage) }
      }),
      CheckSafeToStop: withBroker(async ({ nodeId }) => {
        const { isHealthy, reasons } = await health.checkSafeToStop(nodeId)
        return { isSafe: isHealthy, reasons }
      }),
      UnregisterBroker: withBroker(async ({ nodeId }, admin, { validateOnly }) => {
        if (!validateOnly) await admin.unregisterBroker(nodeId)
        return {}
      }),
    },
  }
}

function summarizeBrokers(
  { topics }: MetadataImage,
  brokers: readonly BrokerImage[],
): BrokerSummary[] {
  const counts = new Map(brokers.map(({ nodeId }) => [nodeId, { leaders: 0, replicas: 0 }]))
  for (const { partitions } of topics.values()) {
    for (const { leader, replicas } of partitions) {
      for (const nodeId of replicas) {
        const count = counts.get(nodeId)
        if (count === undefined) continue
        count.replicas++
        if (leader === nodeId) count.leaders++
      }
    }
  }
  return brokers.map(({ nodeId, rack, isFenced }) => {
    return { nodeId, rack: rack ?? '', isFenced, leaders: 0, replicas: 0, ...counts.get(nodeId) }
  })
}

function directoryMessage(directory: LogDirectoryView): LogDirectory {
  const { path, failure, sizeBytes, totalBytes, usableBytes } = directory
  return {
    path,
    sizeBytes: String(sizeBytes),
    failure: failure?.message ?? '',
    totalBytes: totalBytes?.toString(),
    usableBytes: usableBytes?.toString(),
  }
}
