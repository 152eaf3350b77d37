import type { MetadataRuntime } from '@naru/consensus'
import { shareHost } from '@naru/metadata'
import type { NodeId } from '@naru/model'
import type { ContactView } from '@naru/replication'

const pingTimeoutMs = 1_000

/** The cluster as the `ContactMonitor` of broker `self` sees it. */
export function contactViewOf(self: NodeId, metadata: MetadataRuntime): ContactView {
  return {
    voterIds: () => metadata.voterIds,
    isRemote: (nodeId) => nodeId !== self && !shareHost(metadata.image, self, nodeId),
    hasLease: () => metadata.membership.hasValidLease,
    ping: async (nodeId) => (await metadata.statusOf(nodeId, pingTimeoutMs)) !== 'silent',
  }
}
