import { join } from 'node:path'
import type { Admin } from '@naru/client'
import { prepareCluster } from './reported-cluster.ts'
import type { ClusterOptions, TestCluster } from './test-cluster.ts'

/** Starts brokers with the log directories `a` and `b`. The metadata log is in `a`. */
export async function startTwoDiskCluster(options: ClusterOptions): Promise<TestCluster> {
  const cluster = await prepareCluster(options)
  for (const { settings, directory } of cluster.brokers)
    settings.set('log.dirs', `${join(directory, 'a')},${join(directory, 'b')}`)
  try {
    await cluster.startAll()
    return cluster
  } catch (error) {
    await cluster[Symbol.asyncDispose]()
    throw error
  }
}

/** The partitions of `topic` in each log directory of a broker. Future replicas end in `+`. */
export async function placementOf(admin: Admin, nodeId: number, topic: string) {
  const directories = await admin.cluster.logDirectories(nodeId)
  return directories.map(({ replicas, futureReplicas }) =>
    [
      ...replicas.filter((entry) => entry.topic === topic).map(({ partition }) => `${partition}`),
      ...futureReplicas
        .filter((entry) => entry.topic === topic)
        .map(({ partition }) => `${partition}+`),
    ].sort(),
  )
}
