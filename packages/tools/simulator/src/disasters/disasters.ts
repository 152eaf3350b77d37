/** Takes copies of the disks and of the store, and strikes the last history with a disaster. */
import type { ClusterNode } from '../cluster/cluster-node.ts'
import type { History } from './history.ts'
import {
  copyMachine,
  installCopy,
  type MachineCopy,
  type Medium,
  recoverQuorum,
} from './machine-copies.ts'
import type { World } from './world.ts'

const kinds = [
  'quorum recovery',
  'quorum recovery',
  'all disks',
  'all disks',
  'all disks',
  'two of three disks',
  'undeclared snapshots',
  'bucket',
  'bucket',
  'move',
] as const

export type DisasterKind = (typeof kinds)[number]

/** The disasters that need the disks of a cluster that was in service. */
const kindsWithoutCopies: readonly DisasterKind[] = ['quorum recovery', 'move']

/** All machines of a history at one instant, by node id - 1. */
type ClusterCopy = readonly MachineCopy[]

export class Disasters {
  readonly #world: World
  /** For each history that was in service, its copies. Oldest first. */
  readonly #diskCopies: ClusterCopy[][] = []
  /** Each rolls the store back. */
  readonly #cleanCopies = new Set<ClusterCopy>()
  readonly #storeCopies: (() => void)[] = []

  constructor(world: World) {
    this.#world = world
  }

  /** Lets the last history, which must be in service, work while copies are taken. */
  async takeCopies(): Promise<void> {
    const world = this.#world
    const { random, current } = world
    const copies: ClusterCopy[] = []
    this.#diskCopies.push(copies)
    for (let count = 0; count < 2; count++) {
      const isStopped = random.chance(0.1)
      if (isStopped) await this.#stopCleanly()
      world.coverage.push(`copy: ${isStopped ? 'after a clean stop' : 'while running'}`)
      copies.push(this.#copyAll())
      if (isStopped) this.#cleanCopies.add(copies.at(-1) as ClusterCopy)
      world.start(current)
      await world.waitFor('the brokers restart', () =>
        current.servingBrokers.length < current.nodes.length ? ['a broker has not started'] : [],
      )
      await world.runFor(random.below(300))
      this.#storeCopies.push(world.audit.backUp())
      await world.runFor(random.below(400))
    }
  }

  /** Adds the next history, and starts its brokers. */
  async strike({ isInService }: { isInService: boolean }): Promise<DisasterKind> {
    const world = this.#world
    const { random, current: old } = world
    const kind = random.pick(kinds.filter((it) => isInService || !kindsWithoutCopies.includes(it)))
    const storeState =
      kind === 'move' ? 'continued' : random.pick(['continued', 'continued', 'lags', 'rolled back'])
    // A rollback under a running cluster loses what its deletions assume to be listed no longer.
    // Undeclared snapshots are indistinguishable from the cluster that they were taken of.
    const mayRun =
      storeState !== 'rolled back' && kind !== 'move' && kind !== 'undeclared snapshots'
    const isOldRunning = mayRun && isInService && random.chance(0.3)
    world.coverage.push(`disaster: ${kind}, store ${storeState}${isOldRunning ? ', old runs' : ''}`)
    const survivor = random.pick(old.nodes)
    if (kind === 'quorum recovery' && random.chance(0.5)) await this.#leaveBehind(survivor)
    if (storeState === 'lags') {
      const outageMs = 200 + random.below(600)
      world.injectOutage(outageMs)
      await world.runFor(outageMs)
    }
    if (kind === 'move') await this.#stopCleanly()
    if (kind === 'quorum recovery') this.#stop(survivor)
    const final = this.#copyAll()
    for (const history of world.histories)
      if (history !== old || !isOldRunning) world.destroy(history)
    if (!isOldRunning) await world.waitFor('late writes arrive', () => this.#pendingWrites())
    if (storeState === 'rolled back') random.pick(this.#storeCopies)()
    world.clock.skippedMs += random.pick([60_000, 3_600_000])
    const history = world.addHistory()
    if (kind === 'quorum recovery') await this.#recover(final, survivor, { isOldRunning })
    else if (kind === 'move') this.#install(final, 'files')
    else if (kind !== 'bucket') this.#restoreDisks(kind)
    if (kind === 'move') history.writes = [...old.writes]
    world.start(history)
    return kind
  }

  async #recover(
    final: ClusterCopy,
    { id }: ClusterNode,
    { isOldRunning }: { isOldRunning: boolean },
  ): Promise<void> {
    const world = this.#world
    const { current: history, random } = world
    const [survivor] = this.#install([final[id - 1] as MachineCopy], 'snapshot')
    const others = final.filter(({ node }) => node.id !== id && !isOldRunning && random.chance(0.4))
    const intact = others.map((copy) => installCopy(history, copy, 'snapshot'))
    world.coverage.push(`quorum recovery: ${intact.length} rejoin`)
    const recovery = recoverQuorum(history, survivor as ClusterNode, intact)
    await world.complete('the quorum is recovered', recovery)
  }

  #restoreDisks(kind: DisasterKind): void {
    const world = this.#world
    const { random, current: history } = world
    const isEarlier = this.#diskCopies.length > 1 && random.chance(0.4)
    const sets = isEarlier ? random.pick(this.#diskCopies.slice(0, -1)) : this.#diskCopies.at(-1)
    const pickSet = () => random.pick(sets as ClusterCopy[])
    const isUndeclared = kind === 'undeclared snapshots'
    // Undeclared snapshots of different ages break the guarantees of Raft, with or without a store.
    const isMixed = !isUndeclared && random.chance(0.5)
    let copies = pickSet().map((copy, index) => (isMixed ? (pickSet()[index] ?? copy) : copy))
    if (kind === 'two of three disks')
      copies = copies.toSpliced(random.below(history.options.voters), 1)
    const medium = isUndeclared ? 'snapshot' : random.pick<Medium>(['files', 'declared snapshot'])
    this.#install(copies, medium)
    if (isUndeclared) world.undeclared = history
    const voters = copies.filter(({ node }) => node.id <= history.options.voters)
    const latest = sets?.findLast((set) => voters.some((copy) => set.includes(copy))) ?? []
    // Undeclared copies of a clean stop count as a move until an observer with a later one starts.
    if (medium === 'files' && this.#cleanCopies.has(latest))
      history.forgetWrites((write) => !latest.some(({ writes }) => writes.includes(write)))
    const origin = isEarlier ? 'an earlier history' : 'the last history'
    world.coverage.push(`disks: ${medium}, ${isMixed ? 'mixed ages' : 'one age'}, of ${origin}`)
  }

  #install(copies: readonly MachineCopy[], medium: Medium): ClusterNode[] {
    const history = this.#world.current
    history.writes = [...new Set(copies.flatMap(({ writes }) => writes))]
    history.copiedIndex = Math.min(...copies.map((copy) => copy.history.index))
    return copies.map((copy) => installCopy(history, copy, medium))
  }

  async #leaveBehind(node: ClusterNode): Promise<void> {
    const world = this.#world
    const { current } = world
    // The others may go on without it before the metadata says so.
    const { writes } = copyMachine(current, node)
    this.#stop(node)
    world.coverage.push('quorum recovery: the survivor is behind')
    await world.runFor(600 + world.random.below(800))
    current.forgetWrites((write) => !writes.includes(write))
  }

  #stop(node: ClusterNode): void {
    this.#world.stoppedNodes.add(node)
    this.#world.current.kill(node, { isPowerLost: false })
  }

  async #stopCleanly(): Promise<void> {
    const world = this.#world
    const { current } = world
    world.cleanStopMs = world.nowMs
    for (const node of current.nodes) {
      world.stoppedNodes.add(node)
      node.stop()
    }
    await world.waitFor('the brokers stop', () => current.incarnations.map(({ node }) => node.host))
  }

  #copyAll(): ClusterCopy {
    const history: History = this.#world.current
    return history.nodes.map((node) => copyMachine(history, node))
  }

  #pendingWrites(): string[] {
    const { pendingWrites } = this.#world.store
    return pendingWrites === 0 ? [] : [`${pendingWrites} are pending`]
  }
}
