/** What an operator checks during a rolling upgrade. */
import { type Client, connect } from '@naru/client'
import { supportedFeatures } from '@naru/metadata'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'

export const latestLevel = supportedFeatures.find(({ name }) => name === 'naru.version')?.max

export async function levelOf({ admin }: Client): Promise<number | undefined> {
  return (await admin.cluster.features()).find(({ feature }) => feature === 'naru.version')?.level
}

/** The condition for stopping the next broker. */
export async function awaitInSync(broker: ClusterBroker): Promise<void> {
  await using client = await connect(broker.bootstrap)
  await eventually('all replicas are in sync', async () => {
    const all = await client.admin.partitions.list()
    return all.every(({ isr, replicas }) => isr.length === replicas.length) || undefined
  })
}
