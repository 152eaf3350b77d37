/**
 * Reads the input of the reassignment planner from the cluster: the replicas and size of each
 * partition, which brokers may receive replicas, and how much disk space they have.
 */
import { type Admin, type BrokerView, formatPartition, type LogDirectoryView } from '@naru/client'
import { cordonKey } from '@naru/model'
import type { ClusterLoad, Outage } from './planner/layout.ts'
import { withRetries } from './retry.ts'

/** A plan leaves the rest of the free space for the records that arrive during the moves. */
const usableShare = 0.9
/** Two readings of the free space of one volume differ by less than this share of its size. */
const volumeTolerance = 0.001

export function fetchClusterLoad(admin: Admin): Promise<ClusterLoad> {
  return withRetries(async () => {
    const { brokers: views } = await admin.cluster.describe()
    const states = await Promise.all(views.map((view) => fetchBroker(admin, view)))
    // During a reassignment, a partition lists both its old and its new replicas, and the planner
    // needs only the target. A reassignment may start or end between two requests, so they are read
    // both before and after the partitions. The combined list could otherwise pass for the target.
    const earlier = await admin.partitions.reassignments()
    const partitions = await admin.partitions.list()
    const reassignments = await admin.partitions.reassignments()
    const targets = new Map(
      [...earlier, ...reassignments].map((move) => [formatPartition(move), move.target]),
    )
    const sizes = new Map<string, number>()
    for (const replica of states
      .flatMap(({ directories }) => directories)
      .flatMap(({ replicas }) => replicas)) {
      const name = formatPartition(replica)
      sizes.set(name, Math.max(sizes.get(name) ?? 0, Number(replica.sizeBytes)))
    }
    const sizeOf = (name: string) => sizes.get(name) ?? 0
    return {
      brokers: states.map(({ directories, ...broker }) => {
        const { nodeId, hostId } = broker
        const pendingBytes = reassignments
          .filter(({ adding }) => adding.includes(nodeId))
          .reduce(
            (sum, { totalBytes, copiedBytes, adding }) =>
              sum + (totalBytes - copiedBytes) / adding.length,
            0,
          )
        const siblings = states
          .filter((other) => hostId !== null && other.hostId === hostId && other.nodeId !== nodeId)
          .filter(({ isEligible }) => isEligible)
          .map((other) => other.directories)
        const freeBytes = Math.max(0, usableShare * freeSpace(directories, siblings) - pendingBytes)
        return { ...broker, freeBytes }
      }),
      partitions: partitions.map(({ topic, partition, leader, replicas, isr }) => ({
        topic,
        partition,
        replicas: targets.get(formatPartition({ topic, partition })) ?? replicas,
        isr: leader < 0 ? [] : isr,
        sizeBytes: sizeOf(formatPartition({ topic, partition })),
      })),
    }
  })
}

export async function isCordoned(admin: Admin, nodeId: number): Promise<boolean> {
  const [config] = await admin.configs.describe({ kind: 'broker', name: String(nodeId) }, [
    cordonKey,
  ])
  return config?.value === '*'
}

export function outageOf({ isFenced, demotions }: BrokerView): Outage | undefined {
  if (isFenced) return 'fenced'
  return demotions === undefined ? undefined : 'demoted'
}

async function fetchBroker(admin: Admin, broker: BrokerView) {
  const { nodeId, rack, hostId, shardId } = broker
  const outage = outageOf(broker)
  // The plan that moves replicas off a hung disk must not wait for that disk.
  const isHung = broker.demotions?.some(({ reason }) => reason === 'disk-hung')
  const directories = broker.isFenced || isHung ? [] : await admin.cluster.logDirectories(nodeId)
  const isClosed = directories.some((entry) => entry.isCordoned) && !directories.some(isOpen)
  const isEligible = outage === undefined && !isClosed && !(await isCordoned(admin, nodeId))
  return { nodeId, rack, hostId, shardId, isEligible, outage, directories }
}

function isOpen(directory: LogDirectoryView): boolean {
  return directory.failure === undefined && !directory.isCordoned
}

/**
 * New replicas go to a broker's directories in turn, so the fullest one sets the limit. `siblings`
 * has the directories of the other brokers on its host, which get equal shares of a common volume.
 */
export function freeSpace(
  directories: readonly LogDirectoryView[],
  siblings: readonly (readonly LogDirectoryView[])[],
): number {
  const free = directories.filter(isOpen).map((directory) => {
    const others = siblings.filter((own) => own.some((other) => isSameVolume(directory, other)))
    return Number(directory.usableBytes ?? Number.POSITIVE_INFINITY) / (1 + others.length)
  })
  return free.length === 0 ? 0 : Math.min(...free) * free.length
}

/**
 * Guesses from size and free space whether two directories are on one volume, which the protocol
 * does not say. A false match is safe, because it only underestimates the free space.
 */
function isSameVolume(a: LogDirectoryView, b: LogDirectoryView): boolean {
  const gapBytes = Math.abs(Number(a.usableBytes) - Number(b.usableBytes))
  return a.totalBytes === b.totalBytes && gapBytes <= volumeTolerance * Number(a.totalBytes)
}
