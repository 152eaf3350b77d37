/** Wires up replication: streams to leaders, streams from followers and controller requests. */
import {
  type Address,
  type Clock,
  type Logger,
  type MemoryPool,
  type MessageNetwork,
  type MessageStream,
  sleep,
  TimeSlicer,
} from '@naru/base'
import { type MetadataRuntime, registeredAddressOf } from '@naru/consensus'
import {
  brokerSetting,
  impairmentOf,
  isActive,
  type MetadataImage,
  shareHost,
} from '@naru/metadata'
import {
  type DynamicOnlyKeyName,
  type NodeId,
  parseThrottleRate,
  reassignmentThrottleKey,
} from '@naru/model'
import {
  BatchStreamer,
  DivergedReplicas,
  IsrProposals,
  LostReplicas,
  type Partitions,
  Rejections,
  type ReplicaDependencies,
  ReplicaRepairs,
} from '@naru/replicas'
import {
  AppendAdmission,
  BatchCacheBudget,
  LeaderStreams,
  LinkProbes,
  ReplicationServer,
  Throttle,
} from '@naru/replication'
import type { BrokerOperations } from '@naru/rpc/operations'

export interface Replication extends Disposable {
  readonly deps: ReplicaDependencies
  readonly links: LinkProbes
  readonly repairs: ReplicaRepairs
  /** Starts serving followers. */
  serve(partitions: Partitions): void
  /** Accepts a replication stream from another broker. */
  accept(stream: MessageStream): void
  /** Reports lost replicas to the controller, then reconnects to leaders with the new epoch. */
  onRegistered(brokerEpoch: bigint): Promise<void>
}

export interface ReplicationOptions {
  readonly nodeId: NodeId
  readonly network: MessageNetwork
  readonly operations: BrokerOperations
  readonly clock: Clock
  readonly logger: Logger
  readonly memory: MemoryPool
  /** The cache from which leaders serve the followers and consumers that keep up. */
  readonly recentBatchBytes: number
  /** `replica.lag.time.max.ms` */
  readonly maxLagMs: number
  /** Overrides for the advertised addresses of other brokers. */
  readonly peerAddresses: ReadonlyMap<NodeId, Address>
}

interface ReplicationState {
  brokerEpoch: bigint
  server?: ReplicationServer
  lost?: LostReplicas
}

export function createReplication(
  options: ReplicationOptions,
  metadata: MetadataRuntime,
): Replication {
  const { nodeId, network, clock, logger, maxLagMs, peerAddresses } = options
  const { image, incarnationId } = metadata
  const state: ReplicationState = { brokerEpoch: -1n }
  const node = { nodeId, incarnationId }
  const self = () => ({ ...node, clusterId: image.clusterId, brokerEpoch: state.brokerEpoch })
  const { throttles, ...throttleDeps } = createThrottles(options, image)
  const addressOf = (peer: NodeId) => peerAddresses.get(peer) ?? registeredAddressOf(image, peer)
  const streams = new LeaderStreams({ throttles, network, clock, logger, self, addressOf })
  const links = new LinkProbes({
    nodeId,
    network,
    addressOf,
    peers: () => probedPeers(image, nodeId),
    streams: () => [...streams.streams, ...(state.server?.streams ?? [])],
  })
  const proposals = new IsrProposals({ nodeId, metadata, clock, logger })
  const diverged = new DivergedReplicas({ nodeId, metadata, clock })
  const repairs = new ReplicaRepairs({ ...options, metadata })
  const deps: ReplicaDependencies = {
    nodeId,
    clock,
    logger,
    maxLagMs,
    recentBytes: new BatchCacheBudget(options.recentBatchBytes),
    ...appendDependencies(options),
    isTrusted: () => metadata.membership.hasValidLease,
    brokers: brokersOf(metadata),
    follow: (replica) => streams.follow(replica),
    unfollow: (replica) => streams.unfollow(replica),
    onLeadership: (replica) => state.server?.onLeadershipChange(replica),
    onProposalDue: (replica) => proposals.add(replica),
    onDamage: (replica, range) => repairs.add(replica, range),
    onDiverged: (follower) => diverged.add(follower),
    ...throttleDeps,
  }
  const stopping = new AbortController()
  return {
    deps,
    links,
    repairs,
    serve: (partitions) => {
      const limits = { throttle: throttles.leader, links: deps.admission.links }
      state.server = new ReplicationServer({ clock, logger, self, replicas: partitions, ...limits })
      state.lost = new LostReplicas({ nodeId, metadata, partitions, clock, logger })
      void checkLag(options, partitions, stopping.signal)
    },
    accept: (stream) => (state.server === undefined ? stream.reset() : state.server.accept(stream)),
    onRegistered: async (brokerEpoch) => {
      // Must complete before any leader sees the new broker epoch.
      await state.lost?.report(brokerEpoch)
      state.brokerEpoch = brokerEpoch
      streams.restart()
    },
    [Symbol.dispose]: () => {
      stopping.abort()
      state.lost?.stop()
      diverged.stop()
      repairs[Symbol.dispose]()
      links[Symbol.dispose]()
      streams.stop()
      state.server?.stop()
      for (const throttle of Object.values(throttles)) throttle.stop()
    },
  }
}

/** Has the leaders remove lagging followers from their ISRs, until `signal` aborts. */
async function checkLag(
  { clock, maxLagMs }: ReplicationOptions,
  partitions: Partitions,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    await sleep(clock, maxLagMs / 2, signal)
    await partitions.forEachReplicated((leaderReplica) => {
      if (!signal.aborted) leaderReplica.tick()
    })
  }
}

function appendDependencies({ clock, memory, maxLagMs }: ReplicationOptions) {
  const slicer = new TimeSlicer(clock)
  return {
    slicer,
    streamer: new BatchStreamer(slicer, memory),
    rejections: new Rejections(clock),
    admission: new AppendAdmission(clock, maxLagMs),
  }
}

function createThrottles({ nodeId, clock }: ReplicationOptions, image: MetadataImage) {
  const rateOf = (name: DynamicOnlyKeyName) => parseThrottleRate(brokerSetting(image, nodeId, name))
  const throttles = {
    leader: new Throttle(clock),
    follower: new Throttle(clock),
    reassignment: new Throttle(clock),
  }
  return {
    throttles,
    onBrokerSettings: () => {
      throttles.leader.setRate(rateOf('leader.replication.throttled.rate'))
      throttles.follower.setRate(rateOf('follower.replication.throttled.rate'))
      throttles.reassignment.setRate(rateOf(reassignmentThrottleKey))
    },
    isReassignmentThrottled: () => Number.isFinite(rateOf(reassignmentThrottleKey)),
  }
}

function probedPeers(image: MetadataImage, self: NodeId): NodeId[] {
  const peers = image.brokers
    .values()
    .filter((broker) => broker.nodeId !== self && !broker.isFenced)
  return peers.map(({ nodeId }) => nodeId).toArray()
}

function brokersOf({ image, membership }: MetadataRuntime): ReplicaDependencies['brokers'] {
  const { brokers } = image
  return {
    isReachable: (id) => !membership.unreachablePeers.includes(id),
    shareHost: (a, b) => shareHost(image, a, b),
    impairmentOf: (id, directoryId) => impairmentOf(image, id, directoryId),
    epochOf: (id) => brokers.get(id)?.brokerEpoch,
    isActive: (id) => {
      const broker = brokers.get(id)
      return broker !== undefined && isActive(broker)
    },
  }
}
