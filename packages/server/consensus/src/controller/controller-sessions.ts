/**
 * Controller side of broker sessions: feeds heartbeats to `BrokerLiveness` and executes its
 * outputs.
 */
import { type Clock, sleep, type Timer } from '@naru/base'
import {
  BrokerLiveness,
  type Command,
  type LivenessOutput,
  type LivenessTiming,
  type MetadataImage,
  type MetadataRecord,
  type SessionHeartbeat,
  type SessionState,
} from '@naru/metadata'
import { isError } from '@naru/model'
import { ConsensusError } from '../errors.ts'
import type { Frame, PeerHandshake } from '../peers/frame.ts'
import type { LinkCloseReason } from '../peers/peer-link.ts'

export interface SessionPorts {
  readonly timing: LivenessTiming
  readonly post: (nodeId: number, frame: Frame) => void
  /** Queues a frame to be sent with the next message to the node. */
  readonly piggyback: (nodeId: number, frame: Frame) => void
  /** Connects to the node's address to identify the process listening there. */
  readonly probe: (nodeId: number) => Promise<PeerHandshake | LinkCloseReason>
  /** Delivers a heartbeat response to the broker in this process. */
  readonly respondLocally: (state: SessionState) => void
}

export interface ControllerSessionsOptions extends SessionPorts {
  readonly nodeId: number
  readonly clock: Clock
  readonly image: MetadataImage
  readonly submit: (command: Command) => Promise<{ index: bigint; result: object }>
}

/** Backoff before retrying a rejected command. */
const retryBackoffMs = 50

export class ControllerSessions {
  readonly #options: ControllerSessionsOptions
  readonly #liveness: BrokerLiveness
  #timer: Timer | undefined
  #timerMs: number | undefined
  #isStopped = false

  constructor(options: ControllerSessionsOptions) {
    this.#options = options
    const { nodeId, timing, image, clock } = options
    this.#liveness = new BrokerLiveness(nodeId, timing)
    this.#liveness.activate(image.brokers.values(), clock.monotonic())
    this.#processOutputs()
  }

  isUnresponsive(nodeId: number): boolean {
    return this.#liveness.isUnresponsive(nodeId, this.#nowMs)
  }

  heartbeat(nodeId: number, heartbeat: SessionHeartbeat): void {
    this.#liveness.heartbeat(nodeId, heartbeat, this.#nowMs)
    this.#processOutputs()
  }

  onPeerConnected({ nodeId, incarnationId }: PeerHandshake): void {
    this.#liveness.onHandshake(nodeId, incarnationId, this.#nowMs)
    this.#processOutputs()
  }

  onPeerDisconnected({ nodeId, incarnationId }: PeerHandshake, end: LinkCloseReason): void {
    if (end === 'shutdown') this.#liveness.onShutdownNotice(nodeId, incarnationId)
    // A network failure does not imply that the process has exited.
    else if (end !== 'lost') this.#liveness.onStreamClosed(nodeId, incarnationId, this.#nowMs)
    this.#processOutputs()
  }

  /** Called after metadata records are applied. */
  onMetadataApplied(records: readonly MetadataRecord[]): void {
    const { brokers } = this.#options.image
    for (const record of records) {
      const { type } = record
      if (type === 'broker' || type === 'brokerState' || type === 'unregisterBroker') {
        const { nodeId } = record
        this.#liveness.onBrokerChanged(nodeId, brokers.get(nodeId), this.#nowMs)
      }
    }
    this.#processOutputs()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#liveness.deactivate()
  }

  get #nowMs(): number {
    return this.#options.clock.monotonic()
  }

  #processOutputs(): void {
    if (this.#isStopped) return
    for (const output of this.#liveness.takeOutputs()) this.#execute(output)
    this.#armTimer()
  }

  #execute(output: LivenessOutput): void {
    const { nodeId, post, piggyback, respondLocally } = this.#options
    if (output.type === 'submit') void this.#submit(output.nodeId, output.command)
    else if (output.type === 'probe') void this.#probe(output)
    else if (output.nodeId === nodeId) respondLocally(output.response)
    else {
      // Routine responses are piggybacked on the next Raft heartbeat, which halves the message
      // count of an idle cluster.
      const { isFenced, shouldShutDown, isStale } = output.response
      const send = isFenced || shouldShutDown || isStale ? post : piggyback
      send(output.nodeId, { session: output.response })
    }
  }

  async #submit(nodeId: number, command: Command): Promise<void> {
    const brokerEpoch = 'brokerEpoch' in command ? command.brokerEpoch : -1n
    try {
      const { index, result } = await this.#options.submit(command)
      if (command.type === 'controlledShutdown' && !isError(result) && 'transferable' in result) {
        const transferable = Number(result.transferable)
        this.#liveness.onShutdownResult(nodeId, { brokerEpoch, index, transferable })
      }
    } catch (error) {
      if (!(error instanceof ConsensusError)) throw error
      // Either leadership was lost and the next controller repeats the work, or a leadership
      // transfer is in progress and may still abort.
      await sleep(this.#options.clock, retryBackoffMs)
    }
    this.#liveness.onCommandSettled(nodeId, brokerEpoch)
    this.#processOutputs()
  }

  async #probe({ nodeId, incarnationId }: { nodeId: number; incarnationId: string }) {
    const outcome = await this.#options.probe(nodeId)
    // The link reports a successful handshake itself; only a failed connection matters here.
    if (outcome === 'refused' || outcome === 'ended') {
      this.#liveness.onProbeFailed(nodeId, incarnationId, this.#nowMs)
      this.#processOutputs()
    }
  }

  #armTimer(): void {
    const { clock } = this.#options
    const { deadlineMs } = this.#liveness
    if (deadlineMs === this.#timerMs) return
    this.#timer?.cancel()
    this.#timerMs = deadlineMs
    if (deadlineMs === undefined) return
    this.#timer = clock.setTimer(Math.max(0, deadlineMs - this.#nowMs), () => {
      this.#timerMs = undefined
      this.#liveness.tick(this.#nowMs)
      this.#processOutputs()
    })
  }
}
