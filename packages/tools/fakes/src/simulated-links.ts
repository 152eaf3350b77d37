/**
 * Bandwidth, queues and distance between hosts. This models the outcome of TCP, not its packets, so
 * a message costs one event whatever its size. There is no slow start and no packet loss.
 *
 * A *flow* is one direction of a connection, and a *port* is one direction of a host. A flow sends
 * its messages in order, and the flows that have bytes to send share their ports max-min fairly.
 * Their backlog also fills the queue of the port that limits them, which no message can overtake.
 */
import type { Clock, Timer } from '@naru/base'

export interface HostBandwidth {
  readonly egressBytesPerSecond: number
  readonly ingressBytesPerSecond: number
  /** The delay that a full queue adds to all connections of the host, in each direction. */
  readonly maxQueueMs: number
}

/** Transfers that end within this time are complete. It absorbs rounding errors. */
const resolutionMs = 1e-6

class Port {
  bytesPerMs = Number.POSITIVE_INFINITY
  maxQueueMs = 0
  carriedBytes = 0
  /** While rates are being assigned: the capacity that is left, and the flows that await it. */
  spareBytesPerMs = 0
  waitingFlows = 0
}

/** A message in a flow. Only `SimulatedLinks` changes it. */
export interface Transfer {
  readonly bytes: number
  unsentBytes: number
  /** The time at which it has passed the queues that it found when it was written. */
  readonly dequeuedMs: number
  onSent(arrivalMs: number): void
}

/** Only `SimulatedLinks` changes a flow. */
export interface Flow {
  readonly pair: string
  readonly ports: readonly [egress: Port, ingress: Port]
  readonly transfers: Transfer[]
  unsentBytes: number
  bytesPerMs: number
  bottleneck: Port | undefined
}

export class SimulatedLinks {
  readonly #clock: Clock
  readonly #hosts = new Map<string, { readonly egress: Port; readonly ingress: Port }>()
  readonly #roundTripsMs = new Map<string, number>()
  readonly #activeFlows = new Set<Flow>()
  #advancedMs = 0
  #timer: Timer | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The default is unlimited. A change also applies to transfers in progress. */
  setBandwidth(host: string, bandwidth: HostBandwidth): void {
    this.#advance()
    const { egress, ingress } = this.#portsOf(host)
    egress.bytesPerMs = bandwidth.egressBytesPerSecond / 1_000
    ingress.bytesPerMs = bandwidth.ingressBytesPerSecond / 1_000
    egress.maxQueueMs = bandwidth.maxQueueMs
    ingress.maxQueueMs = bandwidth.maxQueueMs
    this.#reschedule()
  }

  /** The default is 0. */
  setRoundTrip(a: string, b: string, roundTripMs: number): void {
    this.#roundTripsMs.set(`${a}>${b}`, roundTripMs).set(`${b}>${a}`, roundTripMs)
  }

  /** The longest round trip between any two hosts. */
  get maxRoundTripMs(): number {
    return Math.max(0, ...this.#roundTripsMs.values())
  }

  /** The bytes that the host has sent and received over limited flows. */
  trafficOf(host: string): { sentBytes: number; receivedBytes: number } {
    this.#advance()
    const { egress, ingress } = this.#portsOf(host)
    return { sentBytes: egress.carriedBytes, receivedBytes: ingress.carriedBytes }
  }

  /** A flow within one host is never limited. */
  createFlow(from: string, to: string): Flow {
    const ports: Flow['ports'] =
      from === to
        ? [new Port(), new Port()]
        : [this.#portsOf(from).egress, this.#portsOf(to).ingress]
    const pair = `${from}>${to}`
    return { pair, ports, transfers: [], unsentBytes: 0, bytesPerMs: 0, bottleneck: undefined }
  }

  isLimited({ ports: [egress, ingress] }: Flow): boolean {
    return Number.isFinite(Math.min(egress.bytesPerMs, ingress.bytesPerMs))
  }

  oneWayMs(flow: Flow): number {
    return (this.#roundTripsMs.get(flow.pair) ?? 0) / 2
  }

  /** Writes to a limited flow. Calls `onSent` when the last byte has left the send buffer. */
  send(flow: Flow, bytes: number, onSent: Transfer['onSent']): Transfer {
    this.#advance()
    const [egress, ingress] = flow.ports
    const dequeuedMs = this.#clock.monotonic() + this.#queueMs(egress) + this.#queueMs(ingress)
    const transfer = { bytes, unsentBytes: bytes, dequeuedMs, onSent }
    flow.transfers.push(transfer)
    flow.unsentBytes += bytes
    if (!this.#activeFlows.has(flow)) {
      this.#activeFlows.add(flow)
      this.#reschedule()
    }
    return transfer
  }

  /** Discards what is left of a transfer. */
  cancel(flow: Flow, transfer: Transfer): void {
    if (!flow.transfers.includes(transfer)) return
    this.#advance()
    this.#remove(flow, transfer)
    this.#reschedule()
  }

  /** The bytes of a transfer that have arrived. Once they start, it leads by the one-way delay. */
  arrivedBytes(flow: Flow, transfer: Transfer): number {
    if (this.#clock.monotonic() < transfer.dequeuedMs + this.oneWayMs(flow)) return 0
    this.#advance()
    return Math.floor(transfer.bytes - transfer.unsentBytes)
  }

  #portsOf(host: string) {
    const ports = this.#hosts.get(host) ?? { egress: new Port(), ingress: new Port() }
    this.#hosts.set(host, ports)
    return ports
  }

  #queueMs(port: Port): number {
    let bytes = 0
    for (const flow of this.#activeFlows) if (flow.bottleneck === port) bytes += flow.unsentBytes
    return Math.min(port.maxQueueMs, bytes / port.bytesPerMs)
  }

  /** Accounts for the time since the last call, in which no rate changed. */
  #advance(): void {
    const elapsedMs = this.#clock.monotonic() - this.#advancedMs
    if (elapsedMs === 0) return
    this.#advancedMs = this.#clock.monotonic()
    for (const flow of this.#activeFlows) {
      const head = flow.transfers[0] as Transfer
      const bytes = Math.min(head.unsentBytes, elapsedMs * flow.bytesPerMs)
      head.unsentBytes -= bytes
      flow.unsentBytes -= bytes
      for (const port of flow.ports) port.carriedBytes += bytes
    }
  }

  #remove(flow: Flow, transfer: Transfer): void {
    flow.transfers.splice(flow.transfers.indexOf(transfer), 1)
    flow.unsentBytes -= transfer.unsentBytes
    if (flow.transfers.length === 0) this.#activeFlows.delete(flow)
  }

  #reschedule(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    if (this.#activeFlows.size === 0) return
    assignRates(this.#activeFlows)
    let delayMs = Number.POSITIVE_INFINITY
    for (const flow of this.#activeFlows) delayMs = Math.min(delayMs, headRemainingMs(flow))
    this.#timer = this.#clock.setTimer(delayMs, () => this.#completeTransfers())
  }

  #completeTransfers(): void {
    this.#advance()
    for (const flow of this.#activeFlows) {
      if (headRemainingMs(flow) > resolutionMs) continue
      const head = flow.transfers[0] as Transfer
      this.#remove(flow, head)
      // The two waits overlap: a sum would charge a flow twice for its own backlog.
      head.onSent(Math.max(this.#clock.monotonic(), head.dequeuedMs) + this.oneWayMs(flow))
    }
    this.#reschedule()
  }
}

function headRemainingMs({ transfers, bytesPerMs }: Flow): number {
  return (transfers[0] as Transfer).unsentBytes / bytesPerMs
}

/** Progressive filling: the port with the smallest equal share fixes the rates of its flows. */
function assignRates(flows: ReadonlySet<Flow>): void {
  let waiting = [...flows]
  for (const flow of waiting) {
    for (const port of flow.ports) {
      port.spareBytesPerMs = port.bytesPerMs
      port.waitingFlows++
    }
  }
  while (waiting.length > 0) {
    const bottleneck = tightestPort(waiting)
    const share = Math.min(shareOf(bottleneck), Number.MAX_SAFE_INTEGER)
    for (const flow of waiting) {
      if (!flow.ports.includes(bottleneck)) continue
      flow.bottleneck = bottleneck
      flow.bytesPerMs = share
      for (const port of flow.ports) {
        port.spareBytesPerMs -= share
        port.waitingFlows--
      }
    }
    waiting = waiting.filter(({ ports }) => !ports.includes(bottleneck))
  }
}

function tightestPort(flows: readonly Flow[]): Port {
  let tightest = (flows[0] as Flow).ports[0]
  for (const { ports } of flows)
    for (const port of ports) if (shareOf(port) < shareOf(tightest)) tightest = port
  return tightest
}

function shareOf(port: Port): number {
  return port.spareBytesPerMs / port.waitingFlows
}
