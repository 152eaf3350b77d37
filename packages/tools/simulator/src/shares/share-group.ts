/**
 * A share group whose members join, leave, crash and stall. It must drain the topic after the
 * faults, and again after an offset reset.
 */
import type { SeededRandom } from '@naru/fakes'
import { configKey } from '@naru/metadata'
import { resourceTypes } from '@naru/model'
import { CoordinatorClient } from '../groups/coordinator-client.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { DeliveryOracle } from './delivery-oracle.ts'
import type { JobLog } from './job-log.ts'
import { RateOracle } from './rate-oracle.ts'
import { acknowledgeForeignRecord, describeOffsets, resetOffsets } from './share-clients.ts'
import type { ShareContext } from './share-context.ts'
import { ShareMember } from './share-member.ts'
import {
  entriesOf,
  groupConfigOf,
  randomWindowConfig,
  type ShareOptions,
  wideWindowConfig,
} from './share-options.ts'

const maxMembers = 3
const pausedKey = 'naru.share.paused'

/** What the groups of a run have in common. */
export interface GroupEnvironment
  extends Pick<ShareContext, 'cluster' | 'coverage' | 'isDraining' | 'readDeadLetters'> {
  /** By partition. */
  readonly logs: readonly JobLog[]
  readonly isWarmingUp: boolean
}

export class ShareGroup implements ShareContext {
  readonly cluster: ReplicationCluster
  readonly options: ShareOptions
  readonly coverage: Set<string>
  readonly oracles: readonly DeliveryOracle[]
  readonly rate: RateOracle
  readonly #environment: GroupEnvironment
  readonly #random: SeededRandom
  readonly #admin: CoordinatorClient
  readonly #members = new Set<ShareMember>()
  readonly #formerMembers: ShareMember[] = []
  #isAdminBusy = false
  #needsReset: boolean
  #hasWidened = false
  /** Set from the first attempt of the reset until it is confirmed. */
  #resetOffsets: readonly bigint[] | undefined

  constructor(environment: GroupEnvironment, options: ShareOptions, random: SeededRandom) {
    const { cluster, coverage, logs } = environment
    this.cluster = cluster
    this.options = options
    this.coverage = coverage
    this.oracles = logs.map((log) => new DeliveryOracle({ cluster, options, coverage }, log))
    this.rate = new RateOracle(cluster, options)
    this.#environment = environment
    this.#random = random
    this.#admin = new CoordinatorClient(cluster, random, options.groupId)
    this.#needsReset = options.resetsOffsets
  }

  get isDraining(): boolean {
    return this.#environment.isDraining
  }

  get hasPosition(): boolean {
    return this.oracles.some(({ startOffset }) => startOffset >= 0n)
  }

  readDeadLetters(): void {
    this.#environment.readDeadLetters()
  }

  ensureConfigured(): boolean {
    if (this.#config !== undefined) return true
    const { options } = this
    this.#configure({ ...groupConfigOf(options), ...randomWindowConfig(this.#random, options) })
    return false
  }

  step(): void {
    const { isWarmingUp, isDraining, logs } = this.#environment
    const { startsLate, isQueue, widensWindow } = this.options
    // A queue must deliver the records from before its first worker.
    const isEarly = startsLate || (isQueue && logs.every((log) => log.committed.endOffset === 0n))
    if (isWarmingUp && isEarly && !isDraining) return
    if (isDraining) {
      if (widensWindow && !this.#hasWidened && this.cluster.leader !== undefined) {
        this.#hasWidened = true
        this.#configure(wideWindowConfig)
      }
      if (this.#isPaused) this.#configure({ [pausedKey]: false })
      if (this.#needsReset && this.#backlog().length === 0 && !this.#isAdminBusy)
        this.#resetOffsets ??= this.#beginReset()
    } else if (!isWarmingUp) this.#disturb()
    if (this.#resetOffsets === undefined) this.#consume()
    else this.#reset(this.#resetOffsets)
  }

  check(): void {
    for (const oracle of this.oracles) oracle.checkRetention()
    for (const { locks } of this.#allMembers) locks.check(this.cluster.clock.monotonic())
  }

  close(): void {
    for (const member of this.#allMembers) member.crash()
    this.#admin.close()
  }

  *problems(): Generator<string> {
    const { groupId } = this.options
    yield* this.#backlog()
    if (this.#needsReset) yield `the offsets of ${groupId} have not been reset`
    if (this.#allMembers.some(({ locks }) => locks.isInDoubt)) yield `${groupId} has lost a lock`
  }

  get #allMembers(): ShareMember[] {
    return [...this.#members, ...this.#formerMembers]
  }

  get #config(): ReadonlyMap<string, string> | undefined {
    const key = configKey(resourceTypes.group, this.options.groupId)
    return this.cluster.committedMetadata.image.configs.get(key)
  }

  get #isPaused(): boolean {
    return this.#config?.get(pausedKey) === 'true'
  }

  #configure(config: Parameters<typeof entriesOf>[0]): void {
    const changes = entriesOf(config).map((entry) => ({ ...entry, operation: 'set' }) as const)
    const command = { type: 'alterGroupConfig', group: this.options.groupId, changes } as const
    this.cluster.submit({ ...command, validateOnly: false }, this.#random)
  }

  #consume(): void {
    const { isWarmingUp, isDraining } = this.#environment
    while (this.#members.size < (isWarmingUp || isDraining ? 1 : 2)) this.#join()
    for (const member of this.#members) member.step()
    const isDue = isDraining
      ? this.#backlog().length > 0
      : this.#random.chance(isWarmingUp ? 0.3 : 0.08)
    if (this.#isAdminBusy || !isDue) return
    this.#isAdminBusy = true
    describeOffsets(this, this.#admin, () => {
      this.#isAdminBusy = false
    })
  }

  /** An oracle has checked every record before its start offset. */
  #backlog(): string[] {
    return this.oracles
      .filter(({ startOffset, log }) => startOffset !== log.committed.endOffset)
      .map(
        ({ name, startOffset, log }) =>
          `${this.options.groupId} has finished partition ${name.partition} to ${startOffset} of ${log.committed.endOffset}`,
      )
  }

  #disturb(): void {
    const random = this.#random
    const { options } = this
    if (this.#members.size < maxMembers && random.chance(0.02)) this.#join()
    if (this.#members.size > 0 && random.chance(0.02)) this.#remove(random.pick([...this.#members]))
    if (random.chance(0.03)) acknowledgeForeignRecord(this, random)
    if (random.chance(0.007)) this.#configure(randomWindowConfig(random, options))
    if (options.pauses && random.chance(0.04)) this.#configure({ [pausedKey]: !this.#isPaused })
  }

  #join(): void {
    this.#members.add(new ShareMember(this, this.#random.split()))
  }

  #remove(member: ShareMember): void {
    this.#members.delete(member)
    this.#formerMembers.push(member)
    if (this.#random.chance(0.5)) member.crash()
    else member.leave()
  }

  #beginReset(): bigint[] {
    for (const member of this.#members) this.#remove(member)
    return this.oracles.map(({ startOffset }) =>
      BigInt(this.#random.below(Number(startOffset) + 1)),
    )
  }

  /** The coordinator refuses it until the group is empty. */
  #reset(offsets: readonly bigint[]): void {
    if (this.#isAdminBusy) return
    this.#isAdminBusy = true
    resetOffsets(this.#admin, { groupId: this.options.groupId, offsets }, (isConfirmed) => {
      this.#isAdminBusy = false
      if (!isConfirmed) return
      for (const member of this.#formerMembers) member.crash()
      this.readDeadLetters()
      for (const oracle of this.oracles) oracle.onReset(offsets[oracle.name.partition] as bigint)
      this.#resetOffsets = undefined
      this.#needsReset = false
    })
  }
}
