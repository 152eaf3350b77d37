/** Probes this broker's disks and links, and reports the results in its heartbeats. */
import { describeClockDispute } from '@naru/admin'
import type { Timer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { DiskProbe, LogDirectory } from '@naru/log'
import type { CheckedClock, DiskReport } from '@naru/metadata'
import { type BrokerDemotion, formatDemotion, type NodeId } from '@naru/model'
import type { Partitions } from '@naru/replicas'
import { type LinkProbes, linkProbeTickMs } from '@naru/replication'
import type { BrokerContext } from './context.ts'

interface Monitored {
  readonly metadata: MetadataRuntime
  /** The log directories by id. */
  readonly directories: ReadonlyMap<string, Pick<LogDirectory, 'path' | 'offline'>>
  readonly metadataDirectoryId: string
  readonly links: LinkProbes
  readonly partitions: Pick<Partitions, 'reviewFollowers'>
}

export class HealthMonitor implements Disposable {
  readonly #context: BrokerContext
  readonly #monitored: Monitored
  readonly #probes = new Map<string, { readonly path: string; readonly probe: DiskProbe }>()
  #unreachablePeers: readonly NodeId[] = []
  #warnings: readonly BrokerDemotion[] = []
  #hasClockFault = false
  #timer: Timer | undefined

  constructor(context: BrokerContext, monitored: Monitored) {
    this.#context = context
    this.#monitored = monitored
    const paths = new Map([[monitored.metadataDirectoryId, context.config.metadataDir]])
    for (const [directoryId, { path }] of monitored.directories) paths.set(directoryId, path)
    for (const [directoryId, path] of paths)
      this.#probes.set(directoryId, { path, probe: context.startDiskProbe(path) })
    this.#tick()
  }

  /** The state of each directory that is online. */
  get disks(): DiskReport[] {
    return [...this.#probes].map(([directoryId, { path, probe }]) => ({
      directoryId,
      path,
      isFull: this.#context.diskReserves.get(path)?.isFull ?? false,
      latencyMs: Math.round(probe.latencyMs),
      stalledMs: probe.stalledMs,
    }))
  }

  get unreachablePeers(): readonly NodeId[] {
    return this.#unreachablePeers
  }

  get warnings(): readonly BrokerDemotion[] {
    return this.#warnings
  }

  get clock(): CheckedClock {
    return this.#context.clusterTime
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel()
    // Heartbeats outlast the probes, and stale results would make the peers look worse.
    this.#monitored.metadata.membership.reportHealth(undefined)
    for (const { probe } of this.#probes.values()) probe[Symbol.dispose]()
  }

  #tick(): void {
    const { metadata, directories, links, partitions } = this.#monitored
    const { unreachablePeers, hasValidLease } = metadata.membership
    for (const [directoryId, { probe }] of this.#probes) {
      if (directories.get(directoryId)?.offline === undefined) continue
      probe[Symbol.dispose]()
      this.#probes.delete(directoryId)
    }
    for (const reserve of this.#context.diskReserves.values()) void reserve.refresh()
    const demotions = metadata.image.demotions.get(this.#context.config.nodeId) ?? []
    links.tick({
      isRequested: unreachablePeers.length > 0,
      isDemoted: demotions.some(({ reason }) => reason === 'network'),
      hasLease: hasValidLease,
    })
    metadata.membership.reportHealth({
      disks: this.disks,
      reachablePeers: links.reachable,
      unreachablePeers: links.unreachable,
    })
    if (unreachablePeers.join() !== this.#unreachablePeers.join()) {
      this.#logChanges(unreachablePeers)
      this.#unreachablePeers = unreachablePeers
      partitions.reviewFollowers().catch(this.#context.onFatal)
    }
    this.#updateWarnings(metadata.membership.warnings)
    this.#logClockFault()
    this.#timer = this.#context.clock.setTimer(linkProbeTickMs, () => this.#tick())
  }

  #logClockFault(): void {
    const { config, clusterTime, logger } = this.#context
    const [problem] = describeClockDispute(config.nodeId, clusterTime.dispute)
    if (this.#hasClockFault === (problem !== undefined)) return
    this.#hasClockFault = problem !== undefined
    if (this.#hasClockFault) logger.warn('clock-skewed', { problem })
    else logger.info('clock-skewed-cleared')
  }

  #updateWarnings(warnings: readonly BrokerDemotion[]): void {
    const { logger } = this.#context
    const lacks = (all: readonly BrokerDemotion[], warning: BrokerDemotion) =>
      !all.map(formatDemotion).includes(formatDemotion(warning))
    for (const warning of warnings)
      if (lacks(this.#warnings, warning)) logger.warn('demotion-warning', { ...warning })
    for (const warning of this.#warnings)
      if (lacks(warnings, warning)) logger.info('demotion-warning-cleared', { ...warning })
    this.#warnings = warnings
  }

  #logChanges(unreachablePeers: readonly NodeId[]): void {
    const { logger } = this.#context
    const hint =
      'Records do not pass between these brokers. Check the MTU, the firewalls, and link-failing in this log'
    for (const peer of unreachablePeers)
      if (!this.#unreachablePeers.includes(peer)) logger.warn('peer-unreachable', { peer, hint })
    for (const peer of this.#unreachablePeers)
      if (!unreachablePeers.includes(peer)) logger.info('peer-unreachable-cleared', { peer })
  }
}
