/**
 * The metadata for the rest of the broker: a copy that follows the log, and commands to the controller. A command is answered when this
 * copy has its result.
 */
import type { Clock, Timer } from '@naru/base'
import {
  type Command,
  type CommandType,
  type ControllerSettings,
  decide,
  decodeResult,
  encodeCommand,
  isRepeatable,
  type MetadataImage,
  type Refusal,
  type ResponseOf,
  refusal,
  type SupportedFeature,
} from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import type { Refusal as RaftRefusal } from '@naru/raft'
import { BrokerMembership } from './broker-membership.ts'
import { ControllerChannel, type ControllerRequest } from './controller/controller-channel.ts'
import type { Operation } from './controller/leader-operations.ts'
import { ConsensusError } from './errors.ts'
import type { MetadataFollower } from './metadata-copy.ts'
import { MetadataNode } from './metadata-node.ts'
import type { MetadataNodeOptions } from './metadata-node-options.ts'
import { type QuorumChange, type QuorumView, quorumCodecs } from './quorum/quorum-operations.ts'

/** Longest time for a command, elections included. */
const commandMs = 30_000
/** How long to wait for a description of the quorum, and for a controller before a start logs that it waits. */
const quorumMs = 5_000
/** Longest time for a change of the quorum: a new voter has to catch up first. */
const changeMsMax = 300_000
/** Part of the time for a change that is left for the commit and the answer. */
const commitMs = 2_000
/** How long somebody waits to hear whether this copy is up to date. */
const currentMs = 1_000
/** Keeps a command, and the entry that it becomes, within one message between brokers. */
const maxCommandBytes = 16 << 20
const nothing = Buffer.alloc(0)

export class MetadataRuntime implements AsyncDisposable {
  /** What this program can read and write. */
  readonly features: readonly SupportedFeature[]
  /** This process as a broker of the cluster. */
  readonly membership: BrokerMembership
  readonly #node: MetadataNode
  readonly #answerBroker: (operation: string, payload: Buffer) => Promise<Buffer> | undefined
  readonly #clock: Clock
  readonly #nodeId: number
  readonly #channel: ControllerChannel
  readonly #settings: ControllerSettings

  private constructor(node: MetadataNode, options: MetadataNodeOptions) {
    const { nodeId, clock, features, controller: settings } = options
    this.features = features
    this.#settings = settings
    this.#node = node
    this.#answerBroker = (operation, payload) => options.answerBroker?.(operation, payload)
    this.#clock = clock
    this.#nodeId = nodeId
    this.#channel = new ControllerChannel({
      clock,
      nodeId,
      leader: () => node.leader,
      here: (operation, payload) => node.answer(operation, payload),
      there: (leader, request) => node.call(leader, request),
    })
    this.membership = new BrokerMembership({
      ...options,
      incarnationId: node.incarnationId,
      image: node.copy.image,
      metadataOffset: () => node.copy.followedIndex,
      submit: (command) => this.submit(command),
      controllerId: () => node.leader,
      leadsMajority: (withinMs) => node.leadsMajority(withinMs),
      sessionTimeoutMs: options.liveness.sessionTimeoutMs,
      tell: (heartbeat) => node.tell(heartbeat),
      onLost: options.onFatal,
    })
  }

  /** Resolves when this copy has everything that was ever acknowledged. Waits for a quorum. */
  static async open(options: MetadataNodeOptions): Promise<MetadataRuntime> {
    const above: { runtime: MetadataRuntime | undefined } = { runtime: undefined }
    const node = await MetadataNode.start(options, {
      leaderChanged: () => above.runtime?.leaderChanged(),
      applied: (records) => above.runtime?.membership.applied(records),
      session: (state) => above.runtime?.membership.received(state),
      beat: () => above.runtime?.membership.beat() ?? {},
    })
    const runtime = new MetadataRuntime(node, options)
    above.runtime = runtime
    try {
      await runtime.#catchUp(options)
    } catch (error) {
      await runtime[Symbol.asyncDispose]()
      throw error
    }
    return runtime
  }

  get image(): MetadataImage {
    return this.#node.copy.image
  }

  /** Whether this copy has the registration of this process, not of a previous one. */
  get isRegistered(): boolean {
    return this.image.brokers.get(this.#nodeId)?.incarnationId === this.incarnationId
  }

  /** Of this process. */
  get incarnationId(): string {
    return this.#node.incarnationId
  }

  /** Index of the last entry that is replayed. */
  get lastIndex(): bigint {
    return this.#node.appliedIndex
  }

  /** Node id of the controller, as far as this node knows. */
  get controllerId(): number | undefined {
    return this.#node.leader
  }

  /** The term of the quorum. */
  get controllerEpoch(): number {
    return this.#node.term
  }

  /** The events of the cluster. Undefined on nodes without a vote. */
  get timeline() {
    return this.#node.timeline
  }

  /** Node ids of the voters, as far as this node knows. */
  get voterIds(): readonly number[] {
    return this.#node.voterIds
  }

  /** Where the other brokers reach this one. */
  get internalAddress() {
    return this.#node.internalAddress
  }

  /**
   * Whether this copy shows everything that was committed before the call, and its follower has acted on it; false when no controller says so
   * in time.
   */
  async isCurrent(): Promise<boolean> {
    const deadlineMs = this.#clock.monotonic() + currentMs
    try {
      const limits = { timeoutMs: currentMs, isRepeatable: true }
      const { index } = await this.#ask('readIndex', nothing, limits)
      await this.#shown(index, deadlineMs)
      return true
    } catch (error) {
      if (!isUnanswered(error)) throw error
      return false
    }
  }

  /** From now on answers to commands also wait for `follower`. Resolves when it has taken over the present state. */
  follow(follower: MetadataFollower): Promise<void> {
    return this.#node.copy.follow(follower)
  }

  /**
   * Sends a command to the controller, and resolves when this copy has the result. REQUEST_TIMED_OUT means that no controller took it in
   * time, or that the outcome is unknown.
   */
  async submit<T extends CommandType>(
    command: Command & { readonly type: T },
    timeoutMs = commandMs,
  ): Promise<ResponseOf<T> | Refusal> {
    const { type } = command
    if (timeoutMs <= 0) return refusal(kafkaErrors.REQUEST_TIMED_OUT, 'No time was left for it')
    const encoded = encodeCommand(command)
    if (encoded.length > maxCommandBytes) {
      const message = `${type} must be at most ${maxCommandBytes} bytes, got ${encoded.length}`
      return refusal(kafkaErrors.POLICY_VIOLATION, message)
    }
    const deadlineMs = this.#clock.monotonic() + Math.min(timeoutMs, commandMs)
    try {
      const limits = { timeoutMs: Math.min(timeoutMs, commandMs), isRepeatable: isRepeatable(type) }
      const { index, payload } = await this.#ask('submit', encoded, limits)
      await this.#shown(index, deadlineMs)
      return decodeResult<T>(type, payload)
    } catch (error) {
      if (!isUnanswered(error)) throw error
      return refusal(kafkaErrors.REQUEST_TIMED_OUT, error.message)
    }
  }

  /** A dry run of a command, on this copy and with the settings of this broker. */
  async foresee<T extends CommandType>(
    command: Command & { readonly type: T },
  ): Promise<ResponseOf<T> | Refusal> {
    const { features } = this
    const context = { index: this.lastIndex + 1n, nowMs: this.#clock.now(), features }
    return decide<T>(this.image, command, { ...context, settings: this.#settings }).response
  }

  /** Asks a broker. Undefined without an answer in time. */
  async askBroker(
    nodeId: number,
    request: { operation: string; payload: Buffer; timeoutMs: number },
  ): Promise<Buffer | undefined> {
    if (nodeId === this.#nodeId) return this.#answeredHere(request)
    const outcome = await this.#node.call(nodeId, request)
    return 'payload' in outcome ? outcome.payload : undefined
  }

  /** This broker may be slow too. */
  async #answeredHere(request: { operation: string; payload: Buffer; timeoutMs: number }) {
    const { operation, payload, timeoutMs } = request
    const { promise: late, resolve } = Promise.withResolvers<undefined>()
    const timer = this.#clock.setTimer(timeoutMs, () => resolve(undefined))
    try {
      return await Promise.race([this.#answerBroker(operation, payload), late])
    } finally {
      timer.cancel()
    }
  }

  /** The quorum as its leader sees it. Rejects like `changeQuorum`. */
  async quorum(): Promise<QuorumView> {
    const limits = { timeoutMs: quorumMs, isRepeatable: true }
    const { payload } = await this.#ask('quorumStatus', nothing, limits)
    return quorumCodecs.status.decode(payload)
  }

  /**
   * Adds or removes a voter, or moves the leadership. Resolves with a refusal, or undefined when done. Rejects with NOT_LEADER when no
   * controller answers in time, and with LEADERSHIP_LOST when the outcome is unknown.
   */
  async changeQuorum(change: QuorumChange, timeoutMs = quorumMs): Promise<RaftRefusal | undefined> {
    const limits = { timeoutMs: Math.min(timeoutMs, changeMsMax), isRepeatable: false }
    const request = (leftMs: number) => {
      const patienceMs = Math.ceil(Math.max(leftMs - commitMs, leftMs / 2))
      return quorumCodecs.change.encode({ ...change, patienceMs })
    }
    const { payload } = await this.#ask('quorumChange', request, limits)
    const { refusal: refused } = quorumCodecs.answer.decode(payload)
    return refused === '' ? undefined : (refused as RaftRefusal)
  }

  /** Sends a heartbeat to a new controller. */
  leaderChanged(): void {
    this.#channel.leaderChanged()
    this.membership.hurry()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#channel.stop()
    this.membership.stop()
    await this.#node[Symbol.asyncDispose]()
  }

  /** Resolves when this copy and its follower have the entry. A broker that is cut off may never get it. */
  async #shown(index: bigint, deadlineMs: number): Promise<void> {
    let timer: Timer | undefined
    const late = new Promise<never>((_, reject) => {
      timer = this.#clock.setTimer(Math.max(0, deadlineMs - this.#clock.monotonic()), () =>
        reject(
          new ConsensusError(
            'LEADERSHIP_LOST',
            'It was done, and this broker does not show it yet',
          ),
        ),
      )
    })
    try {
      await Promise.race([this.#node.applied(index), late])
      await this.#node.copy.followed()
    } finally {
      timer?.cancel()
    }
  }

  #ask(
    operation: Operation,
    payload: ControllerRequest['payload'],
    limits: { readonly timeoutMs: number; readonly isRepeatable: boolean },
  ) {
    return this.#channel.ask({ operation, payload, ...limits })
  }

  /** Waits until this copy has everything that was acknowledged before, as the controller tells. */
  async #catchUp({ logger }: MetadataNodeOptions): Promise<void> {
    for (;;) {
      try {
        const limits = { timeoutMs: quorumMs, isRepeatable: true }
        const { index } = await this.#ask('readIndex', nothing, limits)
        await this.#node.applied(index)
        return
      } catch (error) {
        if (!isUnanswered(error)) throw error
        logger.warn('metadata-waits-for-controller', { reason: error.message })
      }
    }
  }
}

function isUnanswered(error: unknown): error is ConsensusError {
  return error instanceof ConsensusError && error.code !== 'SNAPSHOT_LOST'
}
