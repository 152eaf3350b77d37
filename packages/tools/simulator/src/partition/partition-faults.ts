/**
 * The random actions of a partition simulation: writes, delayed and lost messages, crashes and
 * operator commands.
 */
import type { NodeId } from '@naru/model'
import type { ModelMachine, Process, Stream } from './model-machine.ts'
import type { Message, PartitionCluster } from './partition-cluster.ts'
import type { PartitionOptions } from './partition-options.ts'
import type { PartitionReplica, Subscriber } from './partition-replica.ts'

type Action = () => void

export class PartitionFaults {
  readonly #cluster: PartitionCluster
  readonly #options: PartitionOptions
  readonly #actions: readonly (readonly [number, Action])[]
  readonly #totalWeight: number

  constructor(cluster: PartitionCluster, options: PartitionOptions) {
    this.#cluster = cluster
    this.#options = options
    const { random } = cluster
    // Starves an action in some runs.
    const maybeStarve = (weight: number) => (random.chance(0.25) ? weight * 0.15 : weight)
    const upTo = (limit: number) => (limit * random.below(100)) / 100
    const weightIf = (isEnabled: boolean, weight: number) => (isEnabled ? weight : 0)
    this.#actions = [
      [1 + upTo(2), () => this.#produce()],
      [maybeStarve(1.5), () => this.#flush()],
      [2, () => this.#subscribe()],
      [2.5, () => this.#push()],
      [2.5, () => this.#acknowledge()],
      [7, () => this.#deliver()],
      [maybeStarve(2.2), () => this.#applyMetadata()],
      [maybeStarve(1.2), () => this.#propose()],
      [0.4, () => this.#tick()],
      [0.15, () => this.#timeOutProposal()],
      [0.15, () => this.#reportDisconnect()],
      [maybeStarve(upTo(0.5)), () => this.#fence()],
      [1, () => this.#unfence()],
      [maybeStarve(upTo(0.4)), () => this.#crash()],
      [0.15, () => this.#stop()],
      [2, () => this.#start()],
      [upTo(0.3), () => this.#breakStream()],
      [0.05, () => cluster.controller.elect('preferred', [])],
      [weightIf(options.losesDisks, 0.2), () => this.#replaceJoiningDisk()],
      [weightIf(options.electsUncleanly, 0.3), () => electUncleanly(cluster)],
      [weightIf(options.changesMinIsr, upTo(0.2)), () => this.#changeMinIsr()],
      [weightIf(options.changesFlush, 0.2 + upTo(0.4)), () => this.#changeFlush()],
      [weightIf(options.reassigns, upTo(0.4)), () => this.#reassign()],
      [weightIf(options.deletesRecords, upTo(0.5)), () => this.#deleteRecords()],
    ]
    this.#totalWeight = this.#actions.reduce((sum, [weight]) => sum + weight, 0)
  }

  step(): void {
    const { random } = this.#cluster
    this.#cluster.nowMs += random.below(6)
    let remaining = (random.uint32() / 2 ** 32) * this.#totalWeight
    for (const [weight, action] of this.#actions) {
      remaining -= weight
      if (remaining >= 0) continue
      action()
      return
    }
  }

  #pick<T>(choices: readonly T[]): T | undefined {
    return choices.length === 0 ? undefined : this.#cluster.random.pick(choices)
  }

  #leader(): PartitionReplica | undefined {
    return this.#pick(this.#cluster.leaders)
  }

  #machine(): ModelMachine {
    return this.#cluster.random.pick([...this.#cluster.machines.values()])
  }

  #produce(): void {
    const { random } = this.#cluster
    const leader = this.#leader()
    if (leader?.leader?.hasMinIsr || random.chance(0.15)) leader?.produce(1 + random.below(3))
  }

  #flush(): void {
    const unflushed = this.#cluster.running.filter(({ log }) => log.flushedOffset < log.endOffset)
    const replica = this.#pick(unflushed)
    replica?.log.flush()
    replica?.onLogAdvanced()
  }

  #subscribe(): void {
    const unsubscribed = processesOf(this.#cluster).filter(
      ({ replica }) => replica?.needsSubscription,
    )
    const process = this.#pick(unsubscribed)
    if (process !== undefined) subscribe(this.#cluster, process)
  }

  #push(): void {
    const { random } = this.#cluster
    const leader = this.#leader()
    const subscriber = this.#pick(leader?.subscribers ?? [])
    if (leader === undefined || subscriber === undefined) return
    const { isOrdered } = this.#options
    const { progress, sentTo } = subscriber
    const before = leader.log.endingAt(progress.logEndOffset)?.baseOffset ?? 0n
    const acknowledged = random.chance(0.85) ? progress.logEndOffset : before
    push(this.#cluster, leader, subscriber, {
      from: isOrdered ? sentTo : acknowledged,
      count: random.below(4),
    })
  }

  #acknowledge(): void {
    const followers = processesOf(this.#cluster).filter(
      ({ replica }) => replica?.follower?.isAccepted || this.#cluster.random.chance(0.02),
    )
    const process = this.#pick(followers)
    if (process !== undefined) acknowledge(this.#cluster, process)
  }

  #deliver(): void {
    const { random, messages } = this.#cluster
    if (messages.length === 0) return
    const index = this.#next(random.chance(0.7) ? 0 : random.below(messages.length))
    const [message] = messages.splice(index, 1)
    if (message === undefined) return
    const isDelayed = this.#options.delaysProposals && message.to === 'controller'
    if (isDelayed && random.chance(0.85)) {
      this.#cluster.send(message)
      return
    }
    const isReliable = this.#options.isOrdered && 'stream' in message
    if (isReliable || random.chance(0.93)) this.#cluster.deliver(message)
    if (!isReliable && random.chance(0.03) && canDuplicate(message)) this.#cluster.send(message)
  }

  /** On an ordered stream, selects the oldest message in the same direction instead. */
  #next(index: number): number {
    const { messages } = this.#cluster
    const message = messages[index] as Message
    if (!this.#options.isOrdered || !('stream' in message)) return index
    return messages.findIndex(
      (other) => 'stream' in other && other.stream === message.stream && other.to === message.to,
    )
  }

  #applyMetadata(): void {
    const { controller, random } = this.#cluster
    const stale = processesOf(this.#cluster).filter(
      ({ position }) => position < controller.latestViewIndex,
    )
    const process = this.#pick(stale)
    if (process !== undefined) applyMetadata(this.#cluster, process, 1 + random.below(3))
  }

  #propose(): void {
    const leader = this.#leader()
    if (leader !== undefined) propose(this.#cluster, leader)
  }

  #tick(): void {
    this.#leader()?.tick()
  }

  /** Times out an AlterPartition request, which may still take effect. */
  #timeOutProposal(): void {
    this.#leader()?.timeOutProposal()
  }

  #reportDisconnect(): void {
    const leader = this.#leader()
    const disconnected = leader?.subscribers.find(
      (target) => streamFrom(this.#cluster, leader, target) === undefined,
    )
    if (disconnected !== undefined) leader?.onFollowerDisconnected(disconnected.progress.nodeId)
  }

  #fence(): void {
    this.#cluster.controller.fence(this.#machine().nodeId)
  }

  #unfence(): void {
    unfence(this.#cluster, this.#machine())
  }

  #crash(): void {
    const { random } = this.#cluster
    const machine = this.#machine()
    const { log } = machine
    const unflushed = Number(log.endOffset - log.flushedOffset)
    const keptOffset = log.flushedOffset + BigInt(random.below(unflushed + 1))
    const isDiskReplaced = this.#options.losesDisks && random.chance(0.15)
    this.#cluster.terminate(machine, (target) => {
      if (isDiskReplaced && !target.restoreBackup()) target.loseDisk()
      else if (isDiskReplaced) return
      else if (random.chance(0.5)) target.losePower(keptOffset)
      else target.kill()
    })
  }

  /**
   * Replaces a replica's disk while its ISR expansion is in flight, and unfences the new process
   * immediately (KIP-903).
   */
  #replaceJoiningDisk(): void {
    const cluster = this.#cluster
    const addedReplicas = cluster.messages.flatMap((message) =>
      message.to === 'controller' ? message.pending.request.isr : [],
    )
    const addedReplica = addedReplicas.find(({ brokerEpoch }) => brokerEpoch !== -1n)
    const machine = cluster.machines.get(addedReplica?.nodeId ?? -1)
    if (machine === undefined) return
    cluster.terminate(machine, (target) => target.loseDisk())
    startAndRegister(cluster, machine)
    deliverNewest(cluster)
    deliverNewest(cluster)
    unfence(cluster, machine)
  }

  #stop(): void {
    const { controller } = this.#cluster
    const machine = this.#machine()
    const { replica } = machine.process ?? {}
    if (replica === undefined) return
    const { nodeId, brokerEpoch } = replica
    controller.run({ type: 'controlledShutdown', nodeId, brokerEpoch })
    if (controller.partition.leader === nodeId && this.#cluster.random.chance(0.8)) return
    this.#cluster.terminate(machine, (target) => target.stop())
  }

  #start(): void {
    const { machines } = this.#cluster
    const idle = [...machines.values()].filter(({ process }) => process?.replica === undefined)
    const machine = this.#pick(idle)
    if (machine !== undefined) startAndRegister(this.#cluster, machine)
  }

  #breakStream(): void {
    const stream = this.#pick(
      processesOf(this.#cluster).flatMap((target) => [...target.streams.values()]),
    )
    if (stream !== undefined) this.#cluster.breakStream(stream)
  }

  #changeMinIsr(): void {
    const { controller } = this.#cluster
    controller.setTopicConfig('min.insync.replicas', controller.partition.minIsr === 2 ? '1' : '2')
  }

  #changeFlush(): void {
    const { controller } = this.#cluster
    controller.setTopicConfig('naru.flush', controller.isFlushEnabled ? 'async' : 'ack')
  }

  #reassign(): void {
    const { random, machines, controller } = this.#cluster
    const ids = [...machines.keys()]
    const shift = random.below(ids.length)
    const rotated: NodeId[] = [...ids.slice(shift), ...ids.slice(0, shift)]
    const targetReplicas = rotated.slice(0, random.chance(0.8) ? 3 : 2)
    controller.reassign(random.chance(0.2) ? null : targetReplicas)
    for (const machine of machines.values()) confirmDeletion(this.#cluster, machine)
  }

  #deleteRecords(): void {
    const leader = this.#leader()
    const committedBatches = leader?.log.read(0n, 100).filter((batch) => {
      return batch.nextOffset <= (leader.leader?.highWatermark ?? 0n)
    })
    const batch = this.#pick(committedBatches ?? [])
    if (batch !== undefined) leader?.deleteRecords(batch.nextOffset)
  }
}

/**
 * A follower sends each subscription once, over TCP, and retries with a new id. The protocol relies
 * on this, because a subscription describes the log at the time of sending. For example, a follower
 * subscribes at offset 8 and commits up to 14, while the leader deletes the records below 11. A
 * duplicate would now be out of range, and the reset to 11 would discard committed records.
 */
function canDuplicate(message: Message): boolean {
  return message.to !== 'leader' || message.content.kind !== 'subscribe'
}

export function processesOf(cluster: PartitionCluster): Process[] {
  const processes: Process[] = []
  for (const { process } of cluster.machines.values()) {
    if (process?.replica !== undefined) processes.push(process)
  }
  return processes
}

export function startAndRegister(cluster: PartitionCluster, machine: ModelMachine): void {
  cluster.start(machine)
  const { process } = machine
  if (process !== undefined && process.replica === undefined) {
    cluster.send({ to: 'registry', machine, process })
  }
}

function deliverNewest(cluster: PartitionCluster): void {
  const message = cluster.messages.pop()
  if (message !== undefined) cluster.deliver(message)
}

/** Unfences a broker that has read the metadata up to its registration. */
export function unfence(cluster: PartitionCluster, { nodeId, process }: ModelMachine): void {
  const { replica } = process ?? {}
  const broker = cluster.controller.brokers.get(nodeId)
  if (replica === undefined || broker?.brokerEpoch !== replica.brokerEpoch) return
  cluster.controller.unfence(nodeId)
}

export function applyMetadata(cluster: PartitionCluster, process: Process, steps: number): void {
  const { views, latestViewIndex } = cluster.controller
  process.position = Math.min(latestViewIndex, process.position + steps)
  const view = views[process.position]
  if (view !== undefined) process.replica?.apply(view)
}

export function subscribe(cluster: PartitionCluster, process: Process): void {
  const stream = cluster.streamOf(process)
  if (stream === undefined || process.replica === undefined) return
  cluster.send({ to: 'leader', stream, content: process.replica.subscription() })
}

/** The stream that carried a subscription, if still open. */
function streamFrom(
  cluster: PartitionCluster,
  leader: PartitionReplica,
  { id, progress }: Subscriber,
): Stream | undefined {
  const process = cluster.machines.get(leader.nodeId)?.process
  const follower = cluster.machines.get(progress.nodeId)?.process
  if (process === undefined) return undefined
  const stream = follower?.streams.get(process)
  return stream?.subscriptions.includes(id) ? stream : undefined
}

export function push(
  cluster: PartitionCluster,
  leader: PartitionReplica,
  subscriber: Subscriber,
  range: { from: bigint; count: number },
): void {
  const stream = streamFrom(cluster, leader, subscriber)
  if (stream === undefined) return
  cluster.send({ to: 'follower', stream, content: leader.nextDataMessage(subscriber, range) })
}

export function acknowledge(cluster: PartitionCluster, process: Process): void {
  const { replica } = process
  const stream = cluster.streamOf(process)
  if (stream === undefined || replica === undefined) return
  cluster.send({ to: 'leader', stream, content: replica.acknowledgement() })
}

export function propose(cluster: PartitionCluster, from: PartitionReplica): void {
  const pending = from.propose()
  if (pending !== undefined) cluster.send({ to: 'controller', from, pending })
}

export function confirmDeletion(
  cluster: PartitionCluster,
  { nodeId, process }: ModelMachine,
): void {
  if (!process?.replica?.hasDeleted) return
  const { topicId } = cluster.controller.partition
  cluster.controller.run({
    type: 'confirmDeletion',
    nodeId,
    deletions: [{ topicId, partition: 0 }],
  })
}

/** Elects the replica with the longest log as an operator would, accepting data loss. */
export function electUncleanly(cluster: PartitionCluster): void {
  const { controller } = cluster
  if (controller.partition.leader !== -1) return
  // A replica with stale metadata may not know that it was removed, so it is not a candidate.
  const upToDate = processesOf(cluster).filter(
    ({ position }) => position === controller.latestViewIndex,
  )
  const candidates = upToDate.flatMap(({ replica }) => {
    if (replica === undefined) return []
    const { nodeId, brokerEpoch, log } = replica
    return [{ nodeId, brokerEpoch, lastEpoch: log.lastEpoch, logEndOffset: log.endOffset }]
  })
  const before = controller.partition
  controller.elect('unclean', candidates)
  const { partition } = controller
  if (partition === before || !partition.isRecovering) return
  const log = cluster.machines.get(partition.leader)?.log
  cluster.hadUncleanElection = true
  if (log !== undefined) cluster.oracle.recordUncleanElection(partition.leaderEpoch, log)
}
