/**
 * The broker's session with the controller. The broker registers, piggybacks a heartbeat on each
 * Raft heartbeat response, and learns whether it is fenced. The process exits if another
 * incarnation replaces it.
 */
import type { Clock, Logger } from '@naru/base'
import type { SessionHeartbeat, SessionState } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'

export interface BrokerSessionOptions {
  readonly clock: Clock
  readonly logger: Logger
  /** Offset up to which this broker has applied the metadata. */
  readonly metadataOffset: () => bigint
  readonly register: () => Promise<Result<{ readonly brokerEpoch: bigint }>>
  /** Persists the broker epoch before it is used. */
  readonly onRegistered: (brokerEpoch: bigint) => Promise<void>
  /** Sends a heartbeat without waiting for the next Raft heartbeat. */
  readonly heartbeatNow: () => void
  /** Resolves after the retry backoff. */
  readonly backoff: () => Promise<void>
  readonly onLost: (error: SessionError) => void
}

/** The controller rejected this broker's registration. */
export class SessionError extends Error {
  override readonly name = 'SessionError'
  readonly code: string
  readonly kafka: KafkaError
  readonly hint: string

  constructor(error: KafkaError, hint = hintFor(error)) {
    super(error.message)
    this.code = error.name
    this.kafka = error
    this.hint = hint
  }
}

function hintFor({ code }: KafkaError): string {
  switch (code) {
    case kafkaErrors.UNSUPPORTED_VERSION.code:
      return 'Run a Naru version and a configuration that suit the feature levels shown by: naru cluster features'
    case kafkaErrors.INVALID_REGISTRATION.code:
      return 'Check naru.host.id and broker.rack against: naru broker list'
    default:
      return 'Give each broker a unique node.id, and run only one process per data directory'
  }
}

/** The previous session must have expired by then, unless another broker uses the same node ID. */
const maxAttempts = 50

export class BrokerSession {
  readonly #options: BrokerSessionOptions
  #brokerEpoch = -1n
  #lastContactMs = Number.NEGATIVE_INFINITY
  #wantFence = true
  #wantShutdown = false
  #isRegistering = false
  #offlineDirectories: readonly string[] = []
  #onShutdownAllowed: () => void = () => {}

  constructor(options: BrokerSessionOptions) {
    this.#options = options
  }

  get brokerEpoch(): bigint {
    return this.#brokerEpoch
  }

  /** Time since the sending of the last heartbeat that the controller has confirmed. */
  get msSinceLastContact(): number {
    return this.#options.clock.monotonic() - this.#lastContactMs
  }

  /**
   * Resolves with the broker epoch. Rejects with SessionError if the controller rejects the broker.
   */
  async register(): Promise<bigint> {
    this.#isRegistering = true
    let attempts = 0
    try {
      for (;;) {
        const response = await this.#options.register()
        if (!isError(response)) {
          await this.#options.onRegistered(response.brokerEpoch)
          this.#brokerEpoch = response.brokerEpoch
          this.#options.heartbeatNow()
          return response.brokerEpoch
        }
        this.#options.logger.warn('registration-rejected', { reason: response.message })
        if (!isRetriable(response) || ++attempts >= maxAttempts) throw new SessionError(response)
        await this.#options.backoff()
      }
    } finally {
      this.#isRegistering = false
    }
  }

  /** Whether a fence, unfence or shutdown request is still pending. */
  hasPendingRequest({ isActive }: { isActive: boolean }): boolean {
    if (this.#brokerEpoch < 0n) return false
    return this.#wantShutdown || this.#wantFence === isActive
  }

  /** Undefined until the broker has registered. */
  nextHeartbeat(): SessionHeartbeat | undefined {
    if (this.#brokerEpoch < 0n) return undefined
    return {
      brokerEpoch: this.#brokerEpoch,
      metadataOffset: this.#options.metadataOffset(),
      wantFence: this.#wantFence,
      wantShutdown: this.#wantShutdown,
      offlineDirectories: this.#offlineDirectories,
      peersDown: [],
      sequence: BigInt(Math.floor(this.#options.clock.monotonic())),
    }
  }

  /** Handles the controller's heartbeat response. */
  handleSessionState(state: SessionState): void {
    if (state.brokerEpoch !== this.#brokerEpoch) return
    // The controller echoes `sequence`, the time at which the heartbeat was sent. The arrival time
    // would be unsafe: the response may have waited in a socket while this process was paused, and
    // the broker may have been fenced meanwhile.
    this.#lastContactMs = Math.max(this.#lastContactMs, Number(state.sequence))
    if (state.shouldShutDown) this.#onShutdownAllowed()
    if (state.isStale && !this.#isRegistering) {
      this.register().catch((error: unknown) => this.#options.onLost(error as SessionError))
    }
  }

  requestUnfence(): void {
    this.#wantFence = false
    this.#options.heartbeatNow()
  }

  directoriesFailed(directories: readonly string[]): void {
    this.#offlineDirectories = directories
    this.#options.heartbeatNow()
  }

  /** Requests a controlled shutdown. Resolves once all transferable leaderships have moved. */
  shutDown(): Promise<void> {
    this.#wantShutdown = true
    const stopped = new Promise<void>((resolve) => {
      this.#onShutdownAllowed = resolve
    })
    this.#options.heartbeatNow()
    return stopped
  }
}

/** The previous session has not expired yet, or no controller responded. */
function isRetriable(error: KafkaError): boolean {
  return (
    isError(error, kafkaErrors.DUPLICATE_BROKER_REGISTRATION) ||
    isError(error, kafkaErrors.REQUEST_TIMED_OUT)
  )
}
