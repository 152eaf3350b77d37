/**
 * The broker's interface to cluster metadata: a local image that follows the log, and commands to
 * the controller. A command completes once its result is visible in the local image.
 */
import type { Clock, Timer } from '@naru/base'
import {
  type Command,
  type CommandType,
  type ControllerSettings,
  decide,
  decodeResult,
  encodeCommand,
  isIdempotent,
  type MetadataImage,
  type ResponseOf,
  type SupportedFeature,
} from '@naru/metadata'
import { type ImpairedVoter, kafkaErrors, type Result } from '@naru/model'
import { BrokerMembership } from './broker-membership.ts'
import { ControllerChannel, type ControllerRequest } from './controller/controller-channel.ts'
import type { Operation } from './controller/leader-operations.ts'
import { ConsensusError } from './errors.ts'
import { MetadataNode } from './metadata-node.ts'
import type { MetadataNodeOptions } from './metadata-node-options.ts'
import type { MetadataFollower } from './metadata-state-machine.ts'
import {
  decodeRejection,
  type QuorumChange,
  type QuorumRejection,
  type QuorumView,
  quorumCodecs,
} from './quorum/quorum-operations.ts'

/** Upper bound for a command, including controller elections. */
const commandTimeoutMs = 30_000
/**
 * Timeout for describing the quorum, and for finding a controller before startup logs a warning.
 */
const quorumTimeoutMs = 5_000
/** Upper bound for a quorum change, which includes the time a new voter needs to catch up. */
const maxChangeTimeoutMs = 300_000
/** Part of a quorum change's timeout reserved for the commit and the response. */
const commitReserveMs = 2_000
/** Timeout for confirming that the local image is up to date. */
const readIndexTimeoutMs = 1_000
/** Covers the election that follows a silent failure of the controller. */
const confirmTimeoutMs = 3_000
/** Keeps a command, and the entry that it becomes, within one message between brokers. */
const maxCommandBytes = 16 << 20
const emptyPayload = Buffer.alloc(0)

export class MetadataRuntime implements AsyncDisposable {
  /** The feature levels that this build supports. */
  readonly features: readonly SupportedFeature[]
  readonly membership: BrokerMembership
  readonly #node: MetadataNode
  readonly #clock: Clock
  readonly #nodeId: number
  readonly #channel: ControllerChannel
  readonly #settings: ControllerSettings
  /** Pending while `#confirmController` runs. All commands wait for it, to keep their order. */
  #confirmation: Promise<void> | undefined

  private constructor(node: MetadataNode, options: MetadataNodeOptions) {
    const { nodeId, clock, features, controller: settings } = options
    this.features = features
    this.#settings = settings
    this.#node = node
    this.#clock = clock
    this.#nodeId = nodeId
    this.#channel = new ControllerChannel({
      clock,
      nodeId,
      leader: () => node.leader,
      callLocal: (operation, payload) => node.handleLeaderRequest(operation, payload),
      callRemote: (leader, request) => node.call(leader, request),
    })
    this.membership = new BrokerMembership({
      ...options,
      incarnationId: node.incarnationId,
      image: node.stateMachine.image,
      metadataOffset: () => node.stateMachine.followedIndex,
      appliedIndex: () => node.appliedIndex,
      submit: (command) => this.submit(command),
      controllerId: () => node.leader,
      leadsMajority: (withinMs) => node.leadsMajority(withinMs),
      sessionTimeoutMs: options.liveness.sessionTimeoutMs,
      sendHeartbeat: (heartbeat) => node.sendHeartbeat(heartbeat),
      onLost: options.onFatal,
    })
  }

  /** Resolves once the local image contains every acknowledged write. Waits for a quorum. */
  static async open(options: MetadataNodeOptions): Promise<MetadataRuntime> {
    const ref: { runtime: MetadataRuntime | undefined } = { runtime: undefined }
    const node = await MetadataNode.start(options, {
      leaderChanged: () => ref.runtime?.leaderChanged(),
      applied: (records) => ref.runtime?.membership.onMetadataApplied(records),
      session: (state) => ref.runtime?.membership.handleSessionState(state),
      nextHeartbeat: () => ref.runtime?.membership.nextHeartbeat() ?? {},
      hasValidLease: () => ref.runtime?.membership.hasValidLease ?? false,
    })
    const runtime = new MetadataRuntime(node, options)
    ref.runtime = runtime
    try {
      await runtime.#catchUp(options)
      node.stateMachine.startLogging(options.logger)
    } catch (error) {
      await runtime[Symbol.asyncDispose]()
      throw error
    }
    return runtime
  }

  get image(): MetadataImage {
    return this.#node.stateMachine.image
  }

  /** Whether the image holds the registration of this incarnation rather than a previous one. */
  get isRegistered(): boolean {
    return this.image.brokers.get(this.#nodeId)?.incarnationId === this.incarnationId
  }

  get incarnationId(): string {
    return this.#node.incarnationId
  }

  /** Index of the last applied entry. */
  get lastIndex(): bigint {
    return this.#node.appliedIndex
  }

  /** Node ID of the last known controller. */
  get controllerId(): number | undefined {
    return this.#node.leader
  }

  /** The Raft term. */
  get controllerEpoch(): number {
    return this.#node.term
  }

  /** The timeline of cluster events. Undefined on a node that stores no events. */
  get timeline() {
    return this.#node.timeline
  }

  /** Node IDs of the voters, according to the local log. */
  get voterIds(): readonly number[] {
    return this.#node.voterIds
  }

  /** The nodes that cannot use their vote. `quorum` also lists other nodes that are recovering. */
  get impairedVoters(): readonly ImpairedVoter[] {
    return this.#node.impairedVoters
  }

  /** The advertised inter-broker address. */
  get internalAddress() {
    return this.#node.internalAddress
  }

  /**
   * Whether the local image and its follower reflect everything committed before the call. False if
   * no controller confirms this in time.
   */
  async isCurrent(): Promise<boolean> {
    const deadlineMs = this.#clock.monotonic() + readIndexTimeoutMs
    try {
      const limits = { timeoutMs: readIndexTimeoutMs, isIdempotent: true }
      const { index } = await this.#send('readIndex', emptyPayload, limits)
      await this.#awaitVisible(index, deadlineMs)
      return true
    } catch (error) {
      if (!isControllerUnavailable(error)) throw error
      return false
    }
  }

  /**
   * Registers `follower`, which command responses then also wait for. Resolves once it has loaded
   * the current image.
   */
  follow(follower: MetadataFollower): Promise<void> {
    return this.#node.stateMachine.follow(follower)
  }

  /**
   * Sends a command to the controller and resolves once its result is visible locally.
   * REQUEST_TIMED_OUT means that no controller accepted it in time, or that the outcome is unknown.
   */
  async submit<T extends CommandType>(
    command: Command & { readonly type: T },
    timeoutMs = commandTimeoutMs,
  ): Promise<Result<ResponseOf<T>>> {
    const { type } = command
    if (timeoutMs <= 0)
      return kafkaErrors.REQUEST_TIMED_OUT.withMessage(
        `${type} timed out before it could be sent to the controller`,
      )
    const encoded = encodeCommand(command)
    if (encoded.length > maxCommandBytes) {
      const message = `${type} must be at most ${maxCommandBytes} bytes, got ${encoded.length}`
      return kafkaErrors.POLICY_VIOLATION.withMessage(message)
    }
    const deadlineMs = this.#clock.monotonic() + Math.min(timeoutMs, commandTimeoutMs)
    try {
      const limitMs = Math.min(timeoutMs, commandTimeoutMs)
      if (!isIdempotent(type) && this.controllerId !== this.#nodeId)
        this.#confirmation ??= this.#confirmController(Math.min(limitMs / 2, confirmTimeoutMs))
      if (this.#confirmation !== undefined) await this.#confirmation
      const limits = { timeoutMs: limitMs, deadlineMs, isIdempotent: isIdempotent(type) }
      const { index, payload } = await this.#send('submit', encoded, limits)
      await this.#awaitVisible(index, deadlineMs)
      return decodeResult<T>(type, payload)
    } catch (error) {
      if (!isControllerUnavailable(error)) throw error
      return kafkaErrors.REQUEST_TIMED_OUT.withMessage(error.message)
    }
  }

  /** Decides a command against the local image and settings, without writing records. */
  async dryRun<T extends CommandType>(
    command: Command & { readonly type: T },
  ): Promise<Result<ResponseOf<T>>> {
    const { features, voterIds } = this
    const context = { index: this.lastIndex + 1n, nowMs: this.#clock.now(), features, voterIds }
    return decide<T>(this.image, command, { ...context, settings: this.#settings }).response
  }

  /**
   * Sends opaque bytes to the `handlePeerCall` of another node, over the link that carries Raft.
   * Resolves with the response, or with undefined on failure or timeout.
   */
  async callPeer(
    nodeId: number,
    request: { operation: string; payload: Buffer; timeoutMs: number },
  ): Promise<Buffer | undefined> {
    const outcome = await this.#node.call(nodeId, request)
    return 'payload' in outcome ? outcome.payload : undefined
  }

  /** Whether another node has a controller, is down, or does not respond. Never rejects. */
  statusOf(nodeId: number, timeoutMs: number) {
    return this.#node.statusOf(nodeId, timeoutMs)
  }

  /** The leader's view of the quorum. Rejects like `changeQuorum`. */
  async quorum(): Promise<QuorumView> {
    const limits = { timeoutMs: quorumTimeoutMs, isIdempotent: true }
    const { payload } = await this.#send('quorumStatus', emptyPayload, limits)
    return quorumCodecs.status.decode(payload)
  }

  /**
   * Adds or removes a voter, or transfers leadership. Resolves with the rejection reason, or
   * undefined on success. Rejects with NOT_LEADER if no controller responds in time, and with
   * LEADERSHIP_LOST if the outcome is unknown.
   */
  async changeQuorum(
    change: QuorumChange,
    timeoutMs = quorumTimeoutMs,
  ): Promise<QuorumRejection | undefined> {
    const limits = { timeoutMs: Math.min(timeoutMs, maxChangeTimeoutMs), isIdempotent: false }
    const request = (remainingMs: number) => {
      const maxWaitMs = Math.ceil(Math.max(remainingMs - commitReserveMs, remainingMs / 2))
      return quorumCodecs.change.encode({ ...change, maxWaitMs })
    }
    const { payload } = await this.#send('quorumChange', request, limits)
    return decodeRejection(payload)
  }

  /** Sends a heartbeat to a new controller. */
  leaderChanged(): void {
    this.#channel.leaderChanged()
    this.membership.heartbeatNow()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#channel.stop()
    this.membership.stop()
    await this.#node[Symbol.asyncDispose]()
  }

  /**
   * Resolves once the image and its follower reflect the entry. A partitioned broker may never
   * receive it, and the follower may wait for a slow disk, hence the deadline.
   */
  async #awaitVisible(index: bigint, deadlineMs: number): Promise<void> {
    let timer: Timer | undefined
    const timeout = new Promise<never>((_, reject) => {
      timer = this.#clock.setTimer(Math.max(0, deadlineMs - this.#clock.monotonic()), () =>
        reject(
          new ConsensusError(
            'LEADERSHIP_LOST',
            `Metadata entry ${index} is committed, but broker ${this.#nodeId} has not applied it yet`,
          ),
        ),
      )
    })
    try {
      await Promise.race([this.#node.applied(index), timeout])
      await Promise.race([this.#node.stateMachine.awaitFollower(), timeout])
    } finally {
      timer?.cancel()
    }
  }

  /**
   * Waits for a response of the controller. A command that cannot be retried would otherwise be
   * sent to a controller whose host has died unnoticed, and fail with an unknown outcome.
   */
  async #confirmController(timeoutMs: number): Promise<void> {
    try {
      await this.#send('readIndex', emptyPayload, { timeoutMs, isIdempotent: true })
    } catch (error) {
      if (!isControllerUnavailable(error)) throw error
    } finally {
      this.#confirmation = undefined
    }
  }

  #send(
    operation: Operation,
    payload: ControllerRequest['payload'],
    limits: Omit<ControllerRequest, 'operation' | 'payload'>,
  ) {
    return this.#channel.send({ operation, payload, ...limits })
  }

  /** Waits until the local image has reached the controller's read index. */
  async #catchUp({ logger, onAwaitingVoters }: MetadataNodeOptions): Promise<void> {
    for (;;) {
      try {
        const limits = { timeoutMs: quorumTimeoutMs, isIdempotent: true }
        const { index } = await this.#send('readIndex', emptyPayload, limits)
        await this.#node.applied(index)
        return
      } catch (error) {
        if (!isControllerUnavailable(error)) throw error
        logger.warn('metadata-awaiting-controller', { reason: error.message })
        void this.#node.awaitedVoters().then(onAwaitingVoters)
      }
    }
  }
}

function isControllerUnavailable(error: unknown): error is ConsensusError {
  return error instanceof ConsensusError && error.code !== 'SNAPSHOT_LOST'
}
