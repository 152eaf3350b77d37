/** The store, the successive histories that use it, their clients, and the faults. */
import {
  healthyObjectStore,
  randomObjectStoreFaults,
  type SeededRandom,
  SimulatedClock,
  SimulatedObjectStore,
} from '@naru/fakes'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { Clients } from './clients.ts'
import { History } from './history.ts'
import { StoreAudit } from './store-audit.ts'
import { TopicChanges } from './topic-changes.ts'
import type { AcknowledgedWrite, Write } from './writes.ts'

const stepIntervalMs = 25
const progressTimeoutMs = 20_000
const storeTimeoutMs = 200
/** For how long a cluster with a healthy store may overlook what has happened to that store. */
export const noticeMs = 2_000

/** Counters that separate histories are derived from the time since 2026. */
class WallClock extends SimulatedClock {
  skippedMs = Date.UTC(2026, 6) - super.now()

  override now(): number {
    return super.now() + this.skippedMs
  }
}

export class World {
  readonly random: SeededRandom
  readonly clock = new WallClock()
  readonly store: SimulatedObjectStore
  readonly audit: StoreAudit
  readonly topicChanges: TopicChanges
  /** Oldest first. */
  readonly histories: History[] = []
  readonly clients = new Map<History, Clients>()
  /** Every write that was sent, by content. It has an offset if it was acknowledged. */
  readonly writes = new Map<string, Write & { readonly offset?: bigint }>()
  /** The nodes that are not restarted. */
  readonly stoppedNodes = new Set<ClusterNode>()
  /** The cases that have occurred, in order. */
  readonly coverage: string[] = []
  /** The history that was restored without anything to tell its brokers so. */
  undeclared: History | undefined
  /** When the last clean stop of all brokers began. Monotonic. */
  cleanStopMs = 0
  /** Monotonic. Since then, all brokers of the last history run, and the store is healthy. */
  healthySinceMs = 0
  #faults = { untilMs: 0, crashChance: 0, outageChance: 0 }
  /** The owner of the store, and since when earlier histories could know. */
  #takeover = { owner: 0, sinceMs: 0 }
  #failure: unknown

  constructor(random: SeededRandom) {
    this.random = random
    this.store = new SimulatedObjectStore(this.clock, random.split())
    this.topicChanges = new TopicChanges(random.split())
    this.audit = new StoreAudit(this.store, this.histories, this.topicChanges.deletedIds)
  }

  get current(): History {
    return this.histories.at(-1) as History
  }

  get nowMs(): number {
    return this.clock.monotonic()
  }

  get isFaulty(): boolean {
    return this.nowMs < this.#faults.untilMs
  }

  /** From then on, a history that has lost the store must acknowledge no write. Monotonic. */
  get fencedMs(): number {
    return Math.max(this.#takeover.sinceMs, this.#faults.untilMs) + noticeMs
  }

  /** The new machines are empty, and stay stopped until `start`. */
  addHistory(): History {
    const shared = { clock: this.clock, objectStore: this.store }
    const history = new History(this.random.uint32(), shared, this.histories.at(-1))
    this.histories.push(history)
    for (const node of history.nodes) this.stoppedNodes.add(node)
    return history
  }

  start(history: History): void {
    for (const node of history.nodes) this.stoppedNodes.delete(node)
  }

  startClients(history: History): void {
    if (this.clients.has(history)) return
    this.clients.set(history, new Clients(history, (write) => this.#onSent(history, write)))
  }

  stopClients(history: History): void {
    this.clients.get(history)?.close()
    this.clients.delete(history)
  }

  destroy(history: History): void {
    this.stopClients(history)
    history.destroy()
  }

  /** Crashes brokers of the last history, and lets the store fail. */
  injectFaults(durationMs: number): void {
    const { random } = this
    const faults = randomObjectStoreFaults(random)
    const delayMs = Math.min(faults.delayMs, 20)
    this.store.faults = { ...faults, delayMs, timeoutMs: storeTimeoutMs, maxLateMs: 300 }
    this.#faults = {
      untilMs: this.nowMs + durationMs,
      crashChance: random.pick([0, 0.01, 0.03]),
      outageChance: random.pick([0, 0.02]),
    }
  }

  /** The store is down for the whole time. */
  injectOutage(durationMs: number): void {
    this.#faults = { untilMs: this.nowMs + durationMs, crashChance: 0, outageChance: 1 }
  }

  async runFor(durationMs: number): Promise<void> {
    const endMs = this.nowMs + durationMs
    while (this.nowMs < endMs) await this.#step()
  }

  async waitFor(goal: string, problems: () => readonly string[]): Promise<void> {
    const endMs = this.nowMs + progressTimeoutMs
    for (let remaining = problems(); remaining.length > 0; remaining = problems()) {
      checkInvariant(this.nowMs < endMs, goal, () => remaining.join('; '))
      await this.#step()
    }
  }

  /** Runs until `task` has resolved. */
  async complete(goal: string, task: Promise<unknown>): Promise<void> {
    const pending = ['timed out']
    this.watch(task.then(() => pending.pop()))
    await this.waitFor(goal, () => pending)
  }

  /** Fails the simulation if `task` rejects. */
  watch(task: Promise<unknown>): void {
    task.catch((error: unknown) => {
      this.#failure ??= error
    })
  }

  async #step(): Promise<void> {
    const { random, current, audit } = this
    this.#stepFaults()
    for (const history of this.histories) {
      if (history.isDestroyed) continue
      for (const node of history.nodes)
        if (!this.stoppedNodes.has(node) && random.chance(0.4)) history.start(node)
      if (this.clients.has(history)) this.topicChanges.step(history)
    }
    await current.runUntil(this.nowMs + 1 + random.below(2 * stepIntervalMs))
    if (this.isFaulty || current.incarnations.length < current.nodes.length)
      this.healthySinceMs = this.nowMs
    if (audit.owner !== this.#takeover.owner)
      this.#takeover = { owner: audit.owner, sinceMs: this.nowMs }
    audit.check()
    if (this.#failure !== undefined) throw this.#failure
  }

  #stepFaults(): void {
    const { random, store, current } = this
    const { crashChance, outageChance } = this.#faults
    if (!this.isFaulty) {
      store.isDown = false
      store.faults = { ...healthyObjectStore, timeoutMs: storeTimeoutMs }
      return
    }
    store.isDown = random.chance(outageChance) || (store.isDown && random.chance(0.9))
    const node = random.pick(current.nodes)
    if (random.chance(crashChance) && !this.stoppedNodes.has(node))
      current.kill(node, { isPowerLost: false })
  }

  #onSent(history: History, write: Write): (acknowledged: AcknowledgedWrite) => void {
    this.writes.set(write.content, write)
    const logs = this.audit.logsOf(write.name)
    const isFenced = history.index < this.#takeover.owner && this.nowMs > this.fencedMs
    const mayBeUnaware = history === this.undeclared && this.nowMs < this.healthySinceMs + noticeMs
    return (acknowledged) => {
      const { name, offset, content } = acknowledged
      this.writes.set(content, acknowledged)
      history.writes.push(acknowledged)
      const subject = `history ${history.index} acknowledged offset ${offset} of ${name.topic}-${name.partition}`
      const log = logs.find(({ endOffset }) => offset < endOffset)
      const isExcused = mayBeUnaware || history.index < this.audit.owner
      try {
        checkInvariant(!isFenced, 'a superseded cluster stops accepting writes', () => subject)
        checkInvariant(
          log === undefined || isExcused,
          'an uploaded offset is not assigned again',
          () =>
            `${subject}, but history ${log?.author} had filled ${log?.prefix} to ${log?.endOffset}`,
        )
      } catch (error) {
        this.#failure ??= error
      }
    }
  }
}
