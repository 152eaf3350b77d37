/**
 * Decides when a broker without a lease sends its clients to other brokers.
 *
 * A *rival* is a broker that may be serving under a controller that this one cannot reach. A broker
 * that has had rivals for a while is *isolated*. Silent peers may be cut off from it, or dead, and
 * it cannot tell which. It therefore alternates: while it deflects clients, those that can reach a
 * rival move there and stay; in between, the others are served.
 *
 * A broker loses its lease when the controller stops confirming its heartbeats. Its metadata may
 * then be stale, and would keep its clients from finding the new leaders.
 */
import type { PartitionImage } from '@naru/metadata'
import type { NodeId } from '@naru/model'

/** `down`: the address refuses connections. `silent`: no response, or not asked yet. */
export type PeerStatus = 'has-controller' | 'no-controller' | 'down' | 'silent'

export interface Peer {
  readonly nodeId: NodeId
  readonly status: PeerStatus
  readonly isVoter: boolean
  /** According to the local image, which may be stale. */
  readonly role: 'broker' | 'fenced-broker' | 'controller'
}

/** What a broker without a lease knows about all other nodes. */
export interface Survey {
  readonly peers: readonly Peer[]
  /** Includes this broker, if it votes. */
  readonly voterCount: number
}

/**
 * Consecutive surveys with rivals that make a broker isolated. Surveys are counted instead of time,
 * so that a process that was paused or starved first gives its peers a chance to respond.
 */
export const surveysUntilIsolated = 6
/** Covers two attempts of franz-go and kafkajs, which may wait for 5 s before each. */
const firstDeflectionMs = 12_000
/** Bounds how long a client that connects later stays with stale metadata. */
const servingMs = 4_000
/** Lets a disconnected client back off, and ask for metadata. */
const deflectionMs = 2_000

/** Empty if no majority can have formed without this broker, or no other broker could follow it. */
export function rivalsIn({ peers, voterCount }: Survey): NodeId[] {
  const silentVoters = peers.filter(({ isVoter, status }) => isVoter && status === 'silent')
  const mayHaveController =
    peers.some(({ status }) => status === 'has-controller') || 2 * silentVoters.length > voterCount
  const isRival = ({ role, status }: Peer) =>
    status === 'has-controller' ? role !== 'controller' : status === 'silent' && role === 'broker'
  return mayHaveController ? peers.filter(isRival).map(({ nodeId }) => nodeId) : []
}

export class Isolation {
  #rivals: readonly NodeId[] = []
  #surveys = 0
  #sinceMs: number | undefined

  /** Empty unless this broker is isolated. */
  get rivals(): readonly NodeId[] {
    return this.#sinceMs === undefined ? [] : this.#rivals
  }

  /** `survey` is undefined while the broker has a lease. */
  update(survey: Survey | undefined, nowMs: number): void {
    this.#rivals = survey === undefined ? [] : rivalsIn(survey)
    this.#surveys = this.#rivals.length === 0 ? 0 : this.#surveys + 1
    this.#sinceMs = this.#surveys < surveysUntilIsolated ? undefined : (this.#sinceMs ?? nowMs)
  }

  isDeflecting(nowMs: number): boolean {
    if (this.#sinceMs === undefined) return false
    const laterMs = nowMs - this.#sinceMs - firstDeflectionMs
    return laterMs < 0 || laterMs % (servingMs + deflectionMs) >= servingMs
  }

  /** Whether a rival may have been elected in place of the leader that this broker knows. */
  mayHaveMoved({ leader, isr, elr }: Pick<PartitionImage, 'leader' | 'isr' | 'elr'>): boolean {
    return this.rivals.some((id) => id !== leader && (isr.includes(id) || elr.includes(id)))
  }
}
