/** The controller, machines and in-flight messages of one partition, with its invariant checks. */
import { max } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import { type AlteredPartition, supportedFeatures } from '@naru/metadata'
import { isError, type NodeId } from '@naru/model'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { idOf, ModelController } from './model-controller.ts'
import { ModelMachine, type Process, type Stream } from './model-machine.ts'
import type { ReplicationMessage } from './partition-messages.ts'
import { PartitionOracle } from './partition-oracle.ts'
import {
  PartitionReplica,
  type PendingProposal,
  type ReplicaDependencies,
} from './partition-replica.ts'

export type Message =
  | {
      readonly to: 'leader' | 'follower'
      readonly stream: Stream
      readonly content: ReplicationMessage
    }
  | {
      readonly to: 'controller'
      readonly from: PartitionReplica
      readonly pending: PendingProposal
    }
  | {
      readonly to: 'proposer'
      readonly from: PartitionReplica
      readonly pending: PendingProposal
      readonly response: AlteredPartition | undefined
    }
  | { readonly to: 'registry'; readonly machine: ModelMachine; readonly process: Process }
  | {
      readonly to: 'registered'
      readonly machine: ModelMachine
      readonly process: Process
      readonly brokerEpoch: bigint
      readonly position: number
    }

export interface PartitionClusterOptions {
  readonly brokers: number
  readonly maxLagMs: number
  readonly flushRate: number
  readonly configs: Record<string, string>
}

const maxInFlight = 40

export class PartitionCluster implements ReplicaDependencies {
  readonly controller = new ModelController()
  readonly oracle = new PartitionOracle()
  readonly machines = new Map<NodeId, ModelMachine>()
  readonly maxLagMs: number
  readonly #flushRate: number
  readonly random: SeededRandom
  messages: Message[] = []
  nowMs = 0
  /** After an unclean election, followers may have to truncate committed batches. */
  hadUncleanElection = false
  #incarnations = 100
  #subscriptions = 0
  /** The index of the metadata view that contains each registration, by broker epoch. */
  readonly #positions = new Map<bigint, number>()

  constructor(
    random: SeededRandom,
    { brokers, maxLagMs, flushRate, configs }: PartitionClusterOptions,
  ) {
    this.random = random
    this.maxLagMs = maxLagMs
    this.#flushRate = flushRate
    const ids = Array.from({ length: brokers }, (_, index) => index + 1)
    for (const nodeId of ids) this.machines.set(nodeId, new ModelMachine(nodeId))
    const processes = ids.map((nodeId) => {
      const machine = this.#machine(nodeId)
      this.start(machine)
      const brokerEpoch = this.#register(machine, machine.process as Process)
      this.controller.unfence(nodeId)
      return { machine, brokerEpoch }
    })
    this.controller.createTopic(ids.slice(0, 3), configs)
    for (const { machine, brokerEpoch } of processes) {
      this.#startReplica(machine, machine.process as Process, { brokerEpoch, position: 0 })
    }
  }

  get running(): PartitionReplica[] {
    const running: PartitionReplica[] = []
    for (const { process } of this.machines.values()) {
      if (process?.replica !== undefined) running.push(process.replica)
    }
    return running
  }

  get leaders(): PartitionReplica[] {
    return this.running.filter(({ leader }) => leader !== undefined)
  }

  /** Drops the message if the in-flight limit is reached. */
  send(message: Message): void {
    if (this.messages.length < maxInFlight) this.messages.push(message)
  }

  nextSubscription(): number {
    return ++this.#subscriptions
  }

  // Processes and streams.

  start(machine: ModelMachine): void {
    if (machine.process === undefined) machine.start(++this.#incarnations)
  }

  /** Terminates a process, discarding its memory and in-flight messages. */
  terminate(machine: ModelMachine, exit: (machine: ModelMachine) => void): void {
    const { process } = machine
    if (process === undefined) return
    if (process.replica !== undefined && this.random.chance(0.5)) {
      machine.highWatermark = process.replica.highWatermark
    }
    for (const stream of process.streams.values()) this.breakStream(stream)
    for (const other of this.machines.values()) {
      const stream = other.process?.streams.get(process)
      if (stream !== undefined) this.breakStream(stream)
    }
    exit(machine)
  }

  /** Gets or opens the process's stream to its leader; undefined if the leader is down. */
  streamOf(process: Process): Stream | undefined {
    const leader = this.machines.get(process.replica?.follower?.leader ?? -1)?.process
    if (leader === undefined) return undefined
    const existing = process.streams.get(leader)
    if (existing !== undefined) return existing
    const stream: Stream = { follower: process, leader, subscriptions: [], isOpen: true }
    process.streams.set(leader, stream)
    return stream
  }

  breakStream(stream: Stream): void {
    if (!stream.isOpen) return
    stream.isOpen = false
    this.messages = this.messages.filter(
      (message) => !('stream' in message) || message.stream !== stream,
    )
    const { follower, leader } = stream
    follower.streams.delete(leader)
    if (this.machines.get(follower.replica?.follower?.leader ?? -1)?.process === leader) {
      follower.replica?.onUnsubscribed()
    }
    leader.replica?.onStreamClosed(stream.subscriptions)
  }

  #machine(nodeId: NodeId): ModelMachine {
    return this.machines.get(nodeId) as ModelMachine
  }

  // Messages.

  deliver(message: Message): void {
    switch (message.to) {
      case 'leader':
        this.#deliverToLeader(message.stream, message.content)
        break
      case 'follower':
        if (message.stream.isOpen) this.#deliverToFollower(message.stream, message.content)
        break
      case 'controller':
        this.#alterPartition(message.from, message.pending)
        break
      case 'proposer':
        if (this.#isRunning(message.from))
          message.from.handleProposalResponse(message.pending, message.response)
        break
      case 'registry':
        this.#handleRegistration(message.machine, message.process)
        break
      case 'registered':
        this.#startReplica(message.machine, message.process, message)
        break
    }
  }

  #isRunning(replica: PartitionReplica): boolean {
    return this.machines.get(replica.nodeId)?.process?.replica === replica
  }

  #deliverToLeader(stream: Stream, content: ReplicationMessage): void {
    const { replica } = stream.leader
    if (!stream.isOpen || replica === undefined) return
    if (content.kind === 'ack') replica.handleAck(content)
    if (content.kind !== 'subscribe') return
    const response = replica.handleSubscribe(content)
    if (response === undefined) return
    if (response.kind === 'accepted') stream.subscriptions.push(response.id)
    this.send({ to: 'follower', stream, content: response })
  }

  #deliverToFollower(stream: Stream, content: ReplicationMessage): void {
    const { replica } = stream.follower
    if (replica === undefined) return
    replica.handleMessage(content, this.random.chance(this.#flushRate))
    if (content.kind === 'data' && replica.follower?.isAccepted && this.random.chance(0.7)) {
      this.send({ to: 'leader', stream, content: replica.acknowledgement() })
    }
  }

  #alterPartition(from: PartitionReplica, pending: PendingProposal): void {
    const { nodeId, brokerEpoch } = from
    const { request } = pending
    const response = this.controller.run({
      type: 'alterPartition',
      nodeId,
      brokerEpoch,
      partitions: [request],
    })
    const altered = isError(response) ? undefined : response.partitions[0]
    this.send({ to: 'proposer', from, pending, response: altered })
  }

  #handleRegistration(machine: ModelMachine, process: Process): void {
    if (machine.process !== process) return
    const brokerEpoch = this.#register(machine, process)
    if (brokerEpoch < 0n) return
    const position = this.#positions.get(brokerEpoch) ?? 0
    this.send({ to: 'registered', machine, process, brokerEpoch, position })
  }

  /** Returns the broker epoch, or -1 if the registration is rejected. */
  #register(machine: ModelMachine, process: Process): bigint {
    const { nodeId } = machine
    const response = this.controller.run({
      type: 'registerBroker',
      nodeId,
      incarnationId: idOf(5_000 + process.incarnation),
      metadataDirectory: idOf(2_000 + nodeId),
      clusterId: 'simulation',
      rack: null,
      hostId: null,
      shardId: 0,
      endpoints: [],
      directories: [machine.directory],
      features: supportedFeatures,
      isPreviousUnresponsive: true,
    })
    if (isError(response)) return -1n
    const { brokerEpoch } = response
    if (!this.#positions.has(brokerEpoch)) {
      this.#positions.set(brokerEpoch, this.controller.latestViewIndex)
      machine.hasLostData = false
    }
    return brokerEpoch
  }

  #startReplica(
    machine: ModelMachine,
    process: Process,
    { brokerEpoch, position }: { brokerEpoch: bigint; position: number },
  ): void {
    if (machine.process !== process || process.replica !== undefined) return
    machine.onRegistered(brokerEpoch)
    const { nodeId, log, highWatermark } = machine
    const view = this.controller.views[position]
    if (view === undefined) return
    process.position = position
    const initialHighWatermark = max(log.startOffset, highWatermark)
    const options = {
      nodeId,
      brokerEpoch,
      log,
      highWatermark: initialHighWatermark,
      view,
      deps: this,
    }
    process.replica = new PartitionReplica(options)
  }

  // Invariants.

  onLeaderCommit(replica: PartitionReplica): void {
    const { leaderEpoch, log, highWatermark } = replica
    this.oracle.recordCommit(leaderEpoch, log, highWatermark)
  }

  onFollowerCommit({ leaderEpoch, log, highWatermark }: PartitionReplica): void {
    this.oracle.checkFollower(leaderEpoch, log, highWatermark)
  }

  /** Also lowers the checkpointed high watermark, as needed after an unclean election. */
  onTruncated({ nodeId, brokerEpoch, log }: PartitionReplica): void {
    const machine = this.#machine(nodeId)
    if (machine.highWatermark > log.endOffset) machine.highWatermark = log.endOffset
    const { isr, elr } = this.controller.partition
    if (this.controller.brokers.get(nodeId)?.brokerEpoch !== brokerEpoch) return
    if (!isr.includes(nodeId) && !elr.includes(nodeId)) return
    checkInvariant(
      this.oracle.isContainedIn(log),
      'ISR and ELR members never truncate committed records',
      () => `broker ${nodeId} truncated to ${log.endOffset}`,
    )
  }

  onFatalDivergence(replica: PartitionReplica): void {
    checkInvariant(
      this.hadUncleanElection,
      'no divergence below the high watermark',
      () =>
        `broker ${replica.nodeId} ends at ${replica.log.endOffset}, high watermark ${replica.highWatermark}`,
    )
    const machine = this.#machine(replica.nodeId)
    this.terminate(machine, () => machine.loseDisk())
  }

  check(): void {
    const { isr, elr, isFlushed } = this.controller.partition
    for (const nodeId of isr) this.#checkElectable(nodeId, isFlushed)
    for (const nodeId of elr) this.#checkElectable(nodeId, isFlushed)
    for (const { process } of this.machines.values()) {
      if (process?.replica?.leader !== undefined) this.#checkLeader(process.replica)
    }
  }

  /** An electable replica has all acknowledged batches, durably if the partition is flushed. */
  #checkElectable(nodeId: NodeId, isFlushed: boolean): void {
    const { hasLostData, log } = this.#machine(nodeId)
    if (hasLostData) return
    const { oracle } = this
    checkInvariant(
      oracle.isContainedIn(log),
      'ISR and ELR members have all committed records',
      () => `broker ${nodeId} ends at ${log.endOffset}, committed ${oracle.endOffset}`,
    )
    checkInvariant(
      !isFlushed || this.hadUncleanElection || log.flushedOffset >= oracle.endOffset,
      'ISR and ELR members have flushed all committed records',
      () => `broker ${nodeId} flushed ${log.flushedOffset}, committed ${oracle.endOffset}`,
    )
  }

  #checkLeader({ nodeId, leader }: PartitionReplica): void {
    const { partition } = this.controller
    if (leader === undefined || leader.leaderEpoch !== partition.leaderEpoch) return
    if (!leader.hasMinIsr) return
    const { maximal } = leader.isr
    checkInvariant(
      partition.isr.every((id) => maximal.includes(id)) &&
        partition.elr.every((id) => maximal.includes(id)),
      'maximal ISR includes the ISR and ELR',
      () =>
        `leader ${nodeId} has maximal ISR ${maximal}, ISR ${partition.isr}, ELR ${partition.elr}`,
    )
  }
}
