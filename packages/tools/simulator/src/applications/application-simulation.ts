/**
 * Simulates applications of `@naru/client` against real brokers: producers and a consumer group,
 * whose members come and go, under outages, hung connections and slow handlers. Once the faults
 * stop, all work must complete without any application restarting anything.
 */
import { SeededRandom } from '@naru/fakes'
import { maybeLimitLinks } from '../cluster/link-options.ts'
import { checkInvariant, Violation } from '../raft/raft-oracle.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import { Application, type Environment } from './application.ts'
import {
  type ApplicationOptions,
  clusterOptions,
  inputTopic,
  outputTopic,
  randomApplicationOptions,
} from './application-options.ts'
import { checkSafety, unfinishedWork } from './checker.ts'
import { faults } from './faults.ts'
import { Member } from './member.ts'
import { OperationLog } from './operation-log.ts'
import { readPartitions } from './stored-records.ts'
import { Writer } from './writer.ts'

const maxMembers = 3
const recoveryTimeoutMs = 90_000
const reportedLines = 150

class ApplicationSimulation implements Environment {
  readonly cluster: ReplicationCluster
  readonly options: ApplicationOptions
  readonly operations = new OperationLog()
  readonly #random: SeededRandom
  readonly #writers: Writer[] = []
  readonly #members: Member[] = []
  readonly #lines: string[] = []

  constructor(seed: number) {
    const brokers = new SeededRandom(-seed).pick([1, 1, 3])
    this.cluster = new ReplicationCluster(seed, clusterOptions(brokers))
    maybeLimitLinks(this.cluster, seed)
    this.#random = this.cluster.random.split()
    this.options = randomApplicationOptions(this.#random)
  }

  /** The options and the latest events of the run. */
  get report(): string {
    const options = { brokers: this.cluster.nodes.length, ...this.options }
    return [JSON.stringify(options), ...this.#lines.slice(-reportedLines)].join('\n')
  }

  log(line: string): void {
    const nowMs = this.#nowMs
    this.cluster.network.trace.event(nowMs, line)
    this.#lines.push(`${nowMs.toFixed(0).padStart(7)} ${line}`)
  }

  async run(): Promise<void> {
    await this.#prepare()
    await this.#act(2 + this.#random.below(5), 1_500)
    for (let count = 0; count < this.options.faults; count++) {
      await this.#injectFault()
      await this.#act(this.#random.below(3), 4_000)
    }
    await this.#converge()
    for (const closable of running([...this.#writers, ...this.#members])) void closable.close()
    await this.#waitFor('all clients close', () => this.#busyApplications())
    checkSafety(this.operations, this.#stored)
  }

  stop(): void {
    for (const application of this.#applications) application.crash()
    for (const node of this.cluster.nodes) this.cluster.kill(node, { isPowerLost: true })
  }

  get #nowMs(): number {
    return this.cluster.clock.monotonic()
  }

  get #applications(): Application[] {
    return [...this.#writers, ...this.#members].map(({ application }) => application)
  }

  get #stored() {
    return readPartitions(this.cluster, this.options.partitions)
  }

  async #prepare(): Promise<void> {
    const { cluster, options } = this
    for (const node of cluster.nodes) cluster.start(node)
    const brokers = () => [...cluster.committedMetadata.image.brokers.values()]
    await cluster.runUntil(
      recoveryTimeoutMs,
      () => brokers().filter(({ isFenced }) => !isFenced).length === cluster.nodes.length,
    )
    const { client } = new Application('admin', this)
    const layout = { partitions: options.partitions, replicas: cluster.nodes.length }
    for (const topic of [inputTopic, outputTopic])
      await this.#complete(client.admin.createTopic(topic, layout))
    await this.#complete(client.close())
    await this.#complete(this.#addWriter(false).write(options.backlog))
    if (this.#random.chance(0.5)) this.#addWriter(true)
    this.#addMember()
  }

  /** Writes records and changes the group, `count` times at intervals of up to `maxIntervalMs`. */
  async #act(count: number, maxIntervalMs: number): Promise<void> {
    for (let index = 0; index < count; index++) {
      this.#startWork()
      await this.#advance(this.#random.below(maxIntervalMs + 1))
    }
  }

  #startWork(): void {
    const random = this.#random
    for (const writer of this.#writers)
      if (isAwake(writer.application)) void writer.write(1 + random.below(3))
    // The code of a paused application cannot run.
    const members = running(this.#members).filter((member) => isAwake(member.application))
    const member = members.length > 0 ? random.pick(members) : undefined
    const hasFaults = this.options.faults > 0
    if (members.length < maxMembers && random.chance(0.3)) this.#addMember()
    else if (random.chance(0.25)) void member?.close()
    else if (hasFaults && random.chance(0.05)) member?.crash()
    else if (member !== undefined && this.options.hasStuckHandlers && random.chance(0.3))
      member.stallNextHandler()
    else if (random.chance(0.2)) void member?.pauseBriefly()
    const writer = random.pick(this.#writers)
    if (random.chance(0.05) && running([writer]).length > 0 && isAwake(writer.application)) {
      void writer.close()
      this.#addWriter(random.chance(0.5))
    }
  }

  async #injectFault(): Promise<void> {
    const { cluster, operations } = this
    const random = this.#random
    // Most faults should interrupt a request or a rebalance.
    await this.#act(1, random.pick([5, 20, 200]))
    const disturbance = { startMs: this.#nowMs, endMs: Infinity }
    operations.disturbances.push(disturbance)
    const applications = this.#applications.filter(({ state }) => state !== 'crashed')
    const { description, durationMs, heal } = random.pick(faults)({ cluster, random, applications })
    this.log(`fault for ${durationMs} ms: ${description}`)
    await this.#act(2, durationMs / 2)
    await this.#advance(disturbance.startMs + durationMs - this.#nowMs)
    this.log('fault ends')
    heal?.()
    disturbance.endMs = this.#nowMs
  }

  /** Every producer must write again, and the group must process and commit everything. */
  async #converge(): Promise<void> {
    const { operations, options } = this
    if (running(this.#members).length === 0) this.#addMember()
    const waiting = new Set(this.#writers)
    await this.#waitFor('every producer writes', () => {
      for (const writer of waiting) {
        if (writer.application.state !== 'running') waiting.delete(writer)
        else if (writer.application.isIdle)
          void writer.write(1).then((isWritten) => isWritten && waiting.delete(writer))
      }
      return [...waiting].map(({ application }) => application.name)
    })
    const isTransforming = options.styles.includes('transform')
    await this.#waitFor(
      'the group catches up',
      () => [...unfinishedWork(operations, this.#stored, isTransforming)],
      recoveryTimeoutMs + 3 * options.handlerMs * operations.writes.length,
    )
  }

  #busyApplications(): string[] {
    return this.#applications.filter(({ isIdle }) => !isIdle).map(({ name }) => name)
  }

  async #waitFor(
    goal: string,
    problems: () => readonly string[],
    timeoutMs = recoveryTimeoutMs,
  ): Promise<void> {
    const endMs = this.#nowMs + timeoutMs
    for (let remaining = problems(); remaining.length > 0; remaining = problems()) {
      if (this.#nowMs >= endMs) {
        // A violation of safety would be the cause.
        checkSafety(this.operations, this.#stored)
        throw new Violation(`progress: ${goal}: ${remaining.join('; ')}`)
      }
      await this.#advance(1_000)
    }
  }

  async #complete(task: Promise<unknown>): Promise<void> {
    let isDone = false
    const finish = () => {
      isDone = true
    }
    task.then(finish, finish)
    await this.cluster.runUntil(this.#nowMs + recoveryTimeoutMs, () => isDone)
    checkInvariant(isDone, 'progress', () => 'the preparation did not complete')
    await task
  }

  async #advance(durationMs: number): Promise<void> {
    const { violations } = this.operations
    await this.cluster.runUntil(this.#nowMs + durationMs, () => violations.length > 0)
    if (violations[0] !== undefined) throw new Violation(violations[0])
  }

  #addWriter(isTransactional: boolean): Writer {
    const writer = new Writer(`writer-${this.#writers.length}`, this, isTransactional)
    this.#writers.push(writer)
    return writer
  }

  /** KIP-848 rejects the instance id of a member that has failed to leave. */
  #hasReleasedId({ name, state }: Application): boolean {
    const { protocols, isStatic } = this.options
    if (state !== 'closed' && state !== 'crashed') return false
    return (
      !protocols.includes('consumer') ||
      !isStatic ||
      !this.operations.isDisturbed(name, 0, this.#nowMs)
    )
  }

  #addMember(): void {
    const name = `member-${this.#members.length}`
    // A restart takes over the identity of a process that has ended.
    const latest = new Map(this.#members.map((member) => [member.instanceId, member.application]))
    const [instanceId = name] = [...latest].find(([, holder]) => this.#hasReleasedId(holder)) ?? []
    this.#members.push(new Member(name, instanceId, this))
  }
}

function running<T extends { readonly application: Application }>(all: readonly T[]): T[] {
  return all.filter(({ application }) => application.state === 'running')
}

function isAwake({ clock }: Application): boolean {
  return clock.state === 'running'
}

async function runOnce(seed: number) {
  const simulation = new ApplicationSimulation(seed)
  const { clock, network } = simulation.cluster
  try {
    await simulation.run()
    return { trace: network.trace.value, virtualMs: clock.monotonic() }
  } catch (error) {
    if (error instanceof Error) error.message += `\n${simulation.report}`
    throw error
  } finally {
    simulation.stop()
  }
}

/** Runs one simulation, and repeats every twentieth seed to verify determinism. */
export async function simulateApplications(seed: number) {
  const summary = await runOnce(seed)
  if (seed % 20 !== 0) return summary
  const { trace } = await runOnce(seed)
  checkInvariant(
    trace === summary.trace,
    'simulation is deterministic',
    () => `${trace}, ${summary.trace}`,
  )
  return summary
}
