/**
 * Finds the brokers and disks to demote. The input is the health reports in the brokers'
 * heartbeats, which include the results of small test writes (probes) to their disks. A demotion
 * helps only if other brokers are better off, so every rule compares a broker with its peers, and a
 * fault that all of them share demotes none.
 */
import type { DemotionReason, NodeId } from '@naru/model'
import type { BrokerImage, Demotion, MetadataImage } from '../image.ts'
import { isSameDemotion, wholeBroker } from './demotions.ts'
import type { DiskReport, HealthReport } from './health-report.ts'

/** A disk is hung once a probe has waited this long. Healthy cloud volumes stall for 1 to 3 s. */
export const hungDiskMs = 4_000
/** A disk is never slow below this latency, however fast its peers are. */
const slowDiskMs = 50
/** A hung or slow disk takes at least this many times as long as a healthy one. */
const slowdownFactor = 8

/** An unfenced broker with its latest report. */
export interface ReportingBroker {
  readonly broker: Pick<BrokerImage, 'nodeId' | 'directories'>
  readonly report: HealthReport
}

/** Returns the demotions that the reports justify at this moment, for each of the `brokers`. */
export function diagnose(
  brokers: readonly ReportingBroker[],
  { demotions }: Pick<MetadataImage, 'demotions'>,
): Map<NodeId, Demotion[]> {
  const cutOff = cutOffBrokers(brokers)
  const logDisks = new Map(brokers.map((entry) => [entry, logDisksOf(entry)]))
  const diagnoses = brokers.map((entry): [NodeId, Demotion[]] => {
    const { nodeId } = entry.broker
    const peers = () => brokers.flatMap((other) => (other !== entry && logDisks.get(other)) || [])
    const current = demotions.get(nodeId) ?? []
    const found = entry.report.disks.flatMap((disk) => diagnoseDisk(disk, peers, current))
    // A demotion takes two broken links, but one is enough to keep it. The second link may have
    // left the reports only because that peer is down.
    const isStillCutOff =
      current.some(({ reason }) => reason === 'network') &&
      unreachablePeersOf(nodeId, brokers).length > 0
    if (cutOff.has(nodeId) || isStillCutOff) found.push({ ...wholeBroker, reason: 'network' })
    return [nodeId, found]
  })
  return new Map(diagnoses)
}

/** The peers with which a broker cannot exchange records, according to either end of the link. */
export function unreachablePeersOf(nodeId: NodeId, brokers: readonly ReportingBroker[]): NodeId[] {
  const own = brokers.find(({ broker }) => broker.nodeId === nodeId)?.report.unreachablePeers
  if (own === undefined) return []
  return brokers
    .filter(({ broker, report }) => {
      return own.includes(broker.nodeId) || report.unreachablePeers.includes(nodeId)
    })
    .map(({ broker }) => broker.nodeId)
}

/** A healthy metadata disk cannot take over any replicas, so it is no basis for comparison. */
function logDisksOf({ broker, report }: ReportingBroker): DiskReport[] {
  return report.disks.filter(({ directoryId }) => broker.directories.includes(directoryId))
}

/** `peers`: the log directories of the other brokers. `current`: the demotions of this broker. */
function diagnoseDisk(
  disk: DiskReport,
  peers: () => readonly DiskReport[],
  current: readonly Demotion[],
): Demotion[] {
  const { directoryId, path } = disk
  const demotion = (reason: DemotionReason) => ({ directoryId, path, reason })
  const found: Demotion[] = []
  if (disk.isFull && peers().some((peer) => !peer.isFull && peer.stalledMs < hungDiskMs))
    found.push(demotion('disk-full'))
  if (disk.stalledMs >= hungDiskMs && fasterThan(disk.stalledMs / slowdownFactor, peers()) > 0)
    found.push(demotion('disk-hung'))
  // A demoted disk must get twice as fast as the limits. Otherwise one that is close to them would
  // be reinstated and demoted over and over.
  const isDemoted = current.some((other) => isSameDemotion(other, demotion('disk-slow')))
  const latencyMs = isDemoted ? 2 * disk.latencyMs : disk.latencyMs
  if (latencyMs >= slowDiskMs) {
    const others = peers()
    // A majority, because a cluster may have one fast disk among ordinary ones.
    if (fasterThan(latencyMs / slowdownFactor, others) > others.length / 2)
      found.push(demotion('disk-slow'))
  }
  return found
}

function fasterThan(limitMs: number, disks: readonly DiskReport[]): number {
  return disks.filter(({ latencyMs, stalledMs }) => Math.max(latencyMs, stalledMs) <= limitMs)
    .length
}

/**
 * The brokers to blame for the broken links. One broken link does not show which end is at fault,
 * so a broker needs two, to peers that have reached someone else. The worst is taken first, and
 * its links then no longer count against its peers.
 */
function cutOffBrokers(brokers: readonly ReportingBroker[]): Set<NodeId> {
  const cutOff = new Set<NodeId>()
  if (brokers.every(({ report }) => report.unreachablePeers.length === 0)) return cutOff
  const nodeIds = brokers.map(({ broker }) => broker.nodeId).sort((a, b) => a - b)
  const broken = new Map(nodeIds.map((nodeId) => [nodeId, unreachablePeersOf(nodeId, brokers)]))
  const connected = new Set<NodeId>()
  for (const { broker, report } of brokers) {
    for (const peer of report.reachablePeers) {
      if (broken.get(peer)?.includes(broker.nodeId) === false)
        connected.add(peer).add(broker.nodeId)
    }
  }
  const countBroken = (nodeId: NodeId) =>
    broken.get(nodeId)?.filter((peer) => connected.has(peer) && !cutOff.has(peer)).length ?? 0
  // Only a minority of the brokers may be demoted for their network.
  while (2 * (cutOff.size + 1) < nodeIds.length) {
    const remaining = nodeIds.filter((nodeId) => !cutOff.has(nodeId))
    const worst = remaining.reduce((a, b) => (countBroken(b) > countBroken(a) ? b : a))
    if (countBroken(worst) < 2) break
    cutOff.add(worst)
  }
  return cutOff
}
