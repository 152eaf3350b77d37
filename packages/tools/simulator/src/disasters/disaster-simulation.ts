/**
 * Simulates every way in which a cluster with a store goes back in time, up to three times in a
 * row, and an operator who recovers it. See docs/guides/RECOVERY.md.
 */
import { SeededRandom } from '@naru/fakes'
import { decodeMetadataRecords, historyIdOf } from '@naru/metadata'
import { metadataKey, storedMetadataCodec } from '@naru/tiering'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { SimulatedBroker } from '../replication/simulated-broker.ts'
import { watchGarbage } from '../tiering/merge-audit.ts'
import { type DisasterKind, Disasters } from './disasters.ts'
import { operate } from './operator.ts'
import { checkReads, recoveryProblems } from './recovery-checks.ts'
import { configsOf, hasRetentionLimit, userTopics } from './topic-changes.ts'
import { World } from './world.ts'

const maxVisitIntervalMs = 600

async function simulate(world: World): Promise<void> {
  const { random, topicChanges } = world
  const disasters = new Disasters(world)
  world.start(world.addHistory())
  world.startClients(world.current)
  await world.waitFor('the cluster starts', () => [...recoveryProblems(world, 0)])
  let isInService = true
  for (let remaining = random.pick([1, 1, 2, 2, 3]); remaining > 0; remaining--) {
    topicChanges.isEnabled = true
    if (isInService) await disasters.takeCopies()
    const kind = await disasters.strike({ isInService })
    if (kind !== 'move' && random.chance(0.6)) world.injectFaults(random.below(2_000))
    const recovery = new Recovery(world, kind)
    isInService = remaining === 1 || kind === 'move' || random.chance(0.8)
    if (isInService) await recovery.complete()
    else await recovery.interrupt(random.below(2_000))
  }
  const garbage = watchGarbage(world.store, world.current.image)
  await world.waitFor('no unreferenced object remains', garbage)
}

/** The time from a disaster until its history is back in service. */
class Recovery {
  readonly #world: World
  readonly #kind: DisasterKind
  /** The last index of the metadata that the history began with. */
  readonly #copiedIndex: bigint
  readonly #mayNeedOperator: boolean
  /** Only writes that are sent from then on show that the history is in service. Monotonic. */
  #sinceMs: number
  #nextVisitMs = 0
  /** Set while the operator waits for a broker, or works on stopped ones. */
  #visit: { readonly broker: SimulatedBroker | undefined } | undefined
  #status: readonly string[] = ['The operator has not looked yet']

  constructor(world: World, kind: DisasterKind) {
    this.#world = world
    this.#kind = kind
    const stored = world.store.read(metadataKey)
    // Nothing orders an unannounced backup and the changes that were in flight at the last stop.
    const isUnannounced = stored !== undefined && storedMetadataCodec.decode(stored).stamp < 0n
    this.#mayNeedOperator = kind !== 'move' || isUnannounced
    this.#sinceMs = world.nowMs
    this.#copiedIndex = world.current.nodes
      .map(({ disk }) => disk.lastIndex)
      .reduce((a, b) => (a > b ? a : b))
  }

  async interrupt(afterMs: number): Promise<void> {
    const world = this.#world
    const endMs = world.nowMs + afterMs
    await world.waitFor('time passes', () => {
      this.#step()
      return world.nowMs < endMs ? ['the next disaster is not due'] : []
    })
    world.coverage.push('recovery: interrupted by the next disaster')
  }

  async complete(): Promise<void> {
    const world = this.#world
    const previous = world.histories.at(-2)
    await world.waitFor('following the status ends every wait', () => {
      this.#step()
      if (world.isFaulty) return ['faults continue']
      world.topicChanges.isEnabled = false
      const problems = [...recoveryProblems(world, this.#sinceMs)]
      if (this.#visit !== undefined) problems.push('a command has not returned')
      return [...problems, ...this.#status.map((reason) => `status: ${reason}`)]
    })
    const { image, createdMs } = world.current
    checkInvariant(
      historyIdOf(image) >= createdMs || ['move', 'undeclared snapshots'].includes(this.#kind),
      'going back in time starts a history',
      () => `the metadata is in history ${historyIdOf(image)}, expected >= ${createdMs}`,
    )
    await world.complete('consumers reach the end of every partition', checkReads(world))
    world.coverage.push('recovery: completed')
    if (previous === undefined || previous.isDestroyed) return
    // Gives the old cluster's clients the time to find it still in service.
    await world.runFor(world.fencedMs + 200 - world.nowMs)
    world.destroy(previous)
  }

  #step(): void {
    const world = this.#world
    const { current, random } = world
    // A restore from the bucket rejects a cluster in which a client has caused a topic to exist.
    if (this.#kind !== 'bucket' || current.image.restore !== undefined) world.startClients(current)
    if (this.#kind === 'move') this.#checkNoUncleanElection()
    if (this.#visit?.broker?.incarnation.process.state === 'dead') this.#visit = undefined
    if (this.#visit !== undefined || world.nowMs < this.#nextVisitMs) return
    const brokers = current.brokers.filter(({ services }) => services !== undefined)
    const broker = brokers.length === 0 ? undefined : random.pick(brokers)
    this.#visit = { broker }
    world.watch(this.#visitThrough(broker))
  }

  async #visitThrough(broker: SimulatedBroker | undefined): Promise<void> {
    const world = this.#world
    const hadUnexplainedDeletion = this.#kind === 'move' && hasUnexplainedDeletion(world)
    const { status, action } = await operate(world, broker, { isHasty: this.#kind !== 'move' })
    this.#visit = undefined
    this.#status = status
    this.#nextVisitMs = world.nowMs + world.random.below(maxVisitIntervalMs)
    if (action === undefined) return
    world.coverage.push(`operator: ${action}`)
    this.#sinceMs = world.nowMs
    const mayAct = this.#mayNeedOperator || hadUnexplainedDeletion
    checkInvariant(mayAct, 'a move needs no operator', () => `${action}: ${status}`)
  }

  #checkNoUncleanElection(): void {
    const entries = this.#world.current.leader?.node.disk.entries ?? []
    const election = entries
      .flatMap((entry) =>
        entry.kind === 'data' && entry.index > this.#copiedIndex
          ? decodeMetadataRecords(entry.payload)
          : [],
      )
      .find(({ type }) => type === 'uncleanElection')
    checkInvariant(election === undefined, 'a move needs no unclean election', () =>
      JSON.stringify(election),
    )
  }
}

/**
 * Whether retention has trimmed a remote log during the last stop, and has been lifted since. A
 * replica that had stopped by then has records that only an operator may give up.
 */
function hasUnexplainedDeletion({ current, audit, cleanStopMs }: World): boolean {
  return userTopics(current.image)
    .filter(({ name }) => !hasRetentionLimit(configsOf(current.image, name)))
    .flatMap(({ partitions }) => partitions.flatMap((partition) => audit.logsOf(partition)))
    .some(({ trimmed }) => trimmed !== undefined && trimmed.writtenMs >= cleanStopMs)
}

async function runOnce(seed: number) {
  const world = new World(new SeededRandom(seed))
  const { histories, coverage } = world
  try {
    await simulate(world)
    const trace = histories.map(({ network }) => network.trace.value).join('-')
    return { trace, virtualMs: world.nowMs, coverage: [...coverage, ...world.audit.coverage] }
  } catch (error) {
    const steps = coverage.filter((step, i) => !step.startsWith('copy') && step !== coverage[i - 1])
    if (error instanceof Error) error.message += `\nafter: ${steps.join('; ')}`
    throw error
  } finally {
    for (const history of histories) world.destroy(history)
  }
}

/** Runs one simulation, and repeats every fiftieth seed to verify determinism. */
export async function simulateDisasters(seed: number) {
  const summary = await runOnce(seed)
  if (seed % 50 !== 0) return summary
  const { trace } = await runOnce(seed)
  checkInvariant(
    trace === summary.trace,
    'simulation is deterministic',
    () => `${trace}, ${summary.trace}`,
  )
  return summary
}
