/**
 * Checks the cluster's response to a sickness. It knows the injected faults, and sees only the
 * committed metadata and the producers' acknowledgements, never the brokers' own measurements.
 */
import { type PartitionImage, wholeBroker } from '@naru/metadata'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { includesPlace, type Place, type Sickness } from './sickness.ts'
import type { SteadyWorkload } from './steady-workload.ts'

/** The time in which the cluster must adapt to a fault. */
const deadlineMs = 15_000
/** A report that was made before the cure may still lead to a demotion. */
const lateDemotionMs = 5_000
/** How often a broker with a recurring sickness may be tried again. */
const maxComebacks = 2

export class HealthOracle {
  readonly #cluster: ReplicationCluster
  readonly #workload: SteadyWorkload
  readonly #sickness: Sickness
  /** A recurring sickness counts as present between its episodes. */
  #phase: 'before' | 'continuous' | 'recurring' | 'cured' = 'before'
  #curedMs = Number.POSITIVE_INFINITY
  /** When the cluster last had something new to adapt to. */
  #disturbedMs = 0
  /** By partition, the replicas that were in sync when the last fault began. */
  #inSync: (readonly number[])[]
  /** When each unmet expectation arose. */
  readonly #unmetSinceMs = new Map<string, number>()
  #previous: readonly PartitionImage[]
  readonly #acknowledged: number[] = []
  /** By partition, how often an unfit replica was elected although a fit one was in sync. */
  #comebacks: number[] = []
  #hasCrashed = false
  /** Every place that has been demoted. */
  readonly #demoted: Place[] = []

  constructor(cluster: ReplicationCluster, workload: SteadyWorkload, sickness: Sickness) {
    this.#cluster = cluster
    this.#workload = workload
    this.#sickness = sickness
    this.#previous = [...workload.partitions]
    this.#inSync = this.#previous.map(({ isr }) => isr)
  }

  /** The places that the committed metadata demotes. */
  get demotions(): Place[] {
    return [...this.#cluster.committedMetadata.image.demotions].flatMap(([nodeId, demotions]) =>
      demotions.map(({ directoryId }) =>
        directoryId === wholeBroker.directoryId ? { nodeId } : { nodeId, directoryId },
      ),
    )
  }

  onSick({ isRecurring }: { isRecurring: boolean }): void {
    this.#phase = isRecurring ? 'recurring' : 'continuous'
    this.#onFault()
  }

  onCured(): void {
    this.#phase = 'cured'
    this.#curedMs = this.#cluster.clock.monotonic()
  }

  onCrash(): void {
    this.#hasCrashed = true
    this.#onFault()
  }

  /** A new fault gives the cluster the whole deadline again. */
  #onFault(): void {
    const isRunning = (id: number) => this.#isRunning(id)
    this.#inSync = this.#workload.partitions.map(({ isr }) => isr.filter(isRunning))
    this.#disturbedMs = this.#cluster.clock.monotonic()
    this.#unmetSinceMs.clear()
  }

  /** Called several times per second. */
  check(): void {
    this.#checkDemotions()
    this.#checkController()
    // A fenced broker is not measured. It returns as often as preferred leaders are elected.
    const { brokers } = this.#cluster.committedMetadata.image
    if (this.#sickness.unfit.some(({ nodeId }) => brokers.get(nodeId)?.isFenced)) {
      this.#comebacks = []
      this.#disturbedMs = this.#cluster.clock.monotonic()
    }
    for (const state of this.#workload.partitions) {
      this.#checkWrites(state)
      this.#checkLeader(state)
      this.#checkIsr(state)
      this.#checkElection(state)
    }
    this.#previous = [...this.#workload.partitions]
  }

  get #isSick(): boolean {
    return this.#phase === 'continuous' || this.#phase === 'recurring'
  }

  get #mayBeHidden(): boolean {
    return this.#sickness.isHideable === true && this.#hasCrashed && this.#demoted.length === 0
  }

  #checkDemotions(): void {
    const isLate = this.#cluster.clock.monotonic() > this.#curedMs + lateDemotionMs
    const suspects = this.#phase === 'before' || isLate ? [] : this.#sickness.suspects
    for (const place of this.demotions) {
      if (includesPlace(this.#demoted, place)) continue
      checkInvariant(
        includesPlace(suspects, place),
        'only what is sicker than its peers is demoted',
        () => JSON.stringify(place),
      )
      this.#demoted.push(place)
    }
  }

  #checkController(): void {
    const node = this.#cluster.leader?.node
    const place = { nodeId: node?.id ?? -1, directoryId: node?.directoryId ?? '' }
    const isUnfit = this.#phase === 'continuous' && this.#isUnfit(place)
    const mustResign = isUnfit || includesPlace(this.demotions, place)
    const successors = this.#voters().filter((id) => id !== place.nodeId)
    this.#expect('an unfit controller gives up its role', 'the quorum', {
      isUnmet: mustResign && this.#isRunning(place.nodeId) && this.#isMajority(successors),
    })
  }

  #checkWrites(state: PartitionImage): void {
    const { partition, minIsr } = state
    const acknowledged = this.#workload.producers[partition]?.acknowledged ?? 0
    const hasProgressed = acknowledged !== this.#acknowledged[partition]
    this.#acknowledged[partition] = acknowledged
    const inSync = this.#isSick ? (this.#inSync[partition] ?? []) : state.replicas
    const isPossible = this.#teamsOf(state).some(
      (team) => team.length >= minIsr && team.some((id) => inSync.includes(id)),
    )
    this.#expect('a partition with enough healthy replicas accepts writes', partition, {
      isUnmet: isPossible && !hasProgressed,
    })
  }

  #checkLeader(state: PartitionImage): void {
    const isUnfit = this.#phase === 'continuous' && this.#isUnfit(placeOf(state, state.leader))
    this.#expect('an unfit leader gives way', state.partition, {
      isUnmet: isUnfit && this.#fitMembersOf(state).length > 0,
    })
  }

  /** A member of the ISR delays every write, even if it keeps up. */
  #checkIsr(state: PartitionImage): void {
    const isSlow = (id: number) =>
      this.#isUnfit(placeOf(state, id)) && !this.#isDisabled(placeOf(state, id))
    const isNeeded = this.#fitMembersOf(state).length < state.minIsr
    this.#expect('a slow replica leaves an ISR that does not need it', state.partition, {
      isUnmet: this.#phase === 'continuous' && state.isr.some(isSlow) && !isNeeded,
    })
  }

  #checkElection(state: PartitionImage): void {
    const { partition, leader } = state
    const previous = this.#previous[partition] ?? state
    const place = placeOf(state, leader)
    if (leader === previous.leader || !this.#isUnfit(place)) return
    if (!this.#fitMembersOf(state).some((id) => previous.isr.includes(id))) return
    const detail = () => `node ${leader} leads partition ${partition}`
    const isOverdue = this.#cluster.clock.monotonic() > this.#disturbedMs + deadlineMs
    const isKnown = isOverdue || includesPlace(this.#demoted, place)
    checkInvariant(
      this.#phase === 'recurring' || !isKnown,
      'a broker that stays sick does not regain leadership',
      detail,
    )
    const comebacks = (this.#comebacks[partition] ?? 0) + 1
    this.#comebacks[partition] = comebacks
    checkInvariant(comebacks <= maxComebacks, 'leadership does not flap', detail)
  }

  /** Fails once an expectation has been unmet, without interruption, for the whole deadline. */
  #expect(invariant: string, subject: string | number, { isUnmet }: { isUnmet: boolean }): void {
    const key = `${invariant}/${subject}`
    if (!isUnmet) {
      this.#unmetSinceMs.delete(key)
      return
    }
    const nowMs = this.#cluster.clock.monotonic()
    const sinceMs = this.#unmetSinceMs.get(key) ?? nowMs
    this.#unmetSinceMs.set(key, sinceMs)
    checkInvariant(nowMs - sinceMs <= deadlineMs, invariant, () => {
      const name = typeof subject === 'number' ? `partition ${subject}` : subject
      return `${name}, from ${Math.round(sinceMs)} ms`
    })
  }

  /** The members of the ISR that could take over. */
  #fitMembersOf(state: PartitionImage): number[] {
    const [team = []] = this.#teamsOf(state)
    return team.filter((id) => state.isr.includes(id) && !this.#isUnfit(placeOf(state, id)))
  }

  /** The largest sets of healthy replicas that reach each other and a working quorum. */
  #teamsOf(state: PartitionImage): number[][] {
    const healthy = state.replicas.filter((id) => this.#isHealthy(placeOf(state, id)))
    const voters = this.#voters()
    const cut = this.#isSick ? this.#sickness.cut : undefined
    if (cut === undefined) return this.#isMajority(voters) ? [healthy] : []
    // Either end may be left out, except for the controller: no better one need exist.
    const controller = this.#cluster.leader?.node.id
    return cut
      .filter((end) => end !== controller && this.#isMajority(voters.filter((id) => id !== end)))
      .map((end) => healthy.filter((id) => id !== end))
  }

  /** The healthy voters. */
  #voters(): number[] {
    const { nodes, options } = this.#cluster
    return nodes
      .slice(0, options.voters)
      .filter(({ id, directoryId }) => this.#isHealthy({ nodeId: id, directoryId }))
      .map(({ id }) => id)
  }

  #isMajority(voters: readonly number[]): boolean {
    return 2 * voters.length > this.#cluster.options.voters
  }

  #isHealthy(place: Place): boolean {
    const { leader, committedMetadata } = this.#cluster
    // A broker cannot return while the metadata of the controller does not reach it. Unless the
    // controller replicates records to two peers, none of its links is found to be broken.
    const isLockedOut =
      this.#sickness.unfit.length === 0 &&
      this.#mayBeHidden &&
      this.#isDisabled({ nodeId: leader?.node.id ?? -1 }) &&
      committedMetadata.image.brokers.get(place.nodeId)?.isFenced === true
    return this.#isRunning(place.nodeId) && !this.#isDisabled(place) && !isLockedOut
  }

  /** A broker opens all its directories before it serves, so one sick disk delays it as a whole. */
  #isRunning(nodeId: number): boolean {
    const cluster = this.#cluster
    const node = cluster.nodes[nodeId - 1]
    if (node?.incarnation?.isStopping !== false) return false
    if (!this.#isSick || cluster.brokerOf(nodeId)?.isStarted === true) return true
    const disks = [cluster.metadataDiskOf(node), ...cluster.disksOf(node)]
    return !disks.some((disk) => this.#sickness.disks?.includes(disk))
  }

  #isDisabled(place: Place): boolean {
    return this.#isSick && includesPlace(this.#sickness.disabled, place)
  }

  #isUnfit(place: Place): boolean {
    return this.#isSick && !this.#mayBeHidden && includesPlace(this.#sickness.unfit, place)
  }
}

function placeOf({ replicas, directories }: PartitionImage, nodeId: number): Place {
  return { nodeId, directoryId: directories[replicas.indexOf(nodeId)] ?? '' }
}
