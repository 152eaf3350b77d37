/**
 * A host that dies closes no sockets, and its requests would wait for `request.timeout.ms`. While a
 * request is overdue, the client therefore asks other brokers whether its target has been replaced.
 * Slowness alone never fails a request.
 */
import { type Address, type Clock, sleep } from '@naru/base'
import { formatAddress } from './connection/diagnosis.ts'
import type { CoordinatorType, OverdueRequest, Route } from './connection/overdue.ts'
import { NaruError } from './errors.ts'
import { formatPartition, type TopicPartition } from './partition-views.ts'

const checkIntervalMs = 200
/** The interval while all watched requests are long polls, which are most likely just idle. */
const longPollCheckIntervalMs = 800

/** The cluster as seen by brokers other than the suspected one. Lookups reject with NaruError. */
export interface SecondOpinion {
  /** Refreshes the cached metadata of `topics`. Resolves with the ids of the unfenced brokers. */
  refresh(topics: readonly string[]): Promise<readonly number[]>
  coordinatorOf(key: string, type: CoordinatorType): Promise<number>
}

export interface FailoverWatchOptions {
  readonly clock: Clock
  /** Aborts when the client closes. */
  readonly signal: AbortSignal
  /** Undefined for a bootstrap address that no broker advertises. */
  nodeIdAt(address: Address): number | undefined
  /** The cached leader; -1 if there is none, and undefined if the partition is unknown. */
  leaderOf(partition: TopicPartition): number | undefined
  /** `round` counts the checks of this broker. Undefined if there is no other broker. */
  secondOpinion(nodeId: number, round: number): SecondOpinion | undefined
  /** Called before a request to `address` is abandoned. */
  onReplaced(address: Address): void
}

export class FailoverWatch {
  readonly #options: FailoverWatchOptions
  /** By node id. An entry exists for as long as the broker's check loop runs. */
  readonly #overdue = new Map<number, Set<OverdueRequest>>()

  constructor(options: FailoverWatchOptions) {
    this.#options = options
  }

  /** Returns the function to call when the request has completed. */
  watch(request: OverdueRequest): () => void {
    const nodeId = this.#options.nodeIdAt(request.address)
    if (nodeId === undefined) return () => {}
    const running = this.#overdue.get(nodeId)
    const requests = (running ?? new Set<OverdueRequest>()).add(request)
    this.#overdue.set(nodeId, requests)
    if (running === undefined) void this.#run(nodeId, requests)
    return () => requests.delete(request)
  }

  async #run(nodeId: number, requests: Set<OverdueRequest>): Promise<void> {
    const { clock, signal } = this.#options
    for (let round = 0; requests.size > 0 && !signal.aborted; round++) {
      const others = this.#options.secondOpinion(nodeId, round)
      if (others === undefined) break
      await this.#check(nodeId, requests, others).catch(ignoreUnavailable)
      const isIdle = () => requests.values().every((r) => clock.monotonic() < r.longPollEndMs)
      let waitedMs = 0
      do {
        await sleep(clock, checkIntervalMs, signal)
        waitedMs += checkIntervalMs
      } while (requests.size > 0 && isIdle() && waitedMs < longPollCheckIntervalMs)
    }
    this.#overdue.delete(nodeId)
  }

  async #check(nodeId: number, requests: Set<OverdueRequest>, others: SecondOpinion) {
    // Only these requests are checked: the responses may predate the routing of a later request.
    const checked = [...requests]
    const routes = checked.flatMap(({ route }) => route ?? [])
    const partitions = routes.flatMap((route) => (route.type === 'leader' ? route.partitions : []))
    const [liveIds, coordinators] = await Promise.all([
      others.refresh([...new Set(partitions.map(({ topic }) => topic))]),
      findCoordinators(routes, others),
    ])
    const isBrokerGone = !liveIds.includes(nodeId)
    for (const request of checked.filter((entry) => requests.has(entry))) {
      const { address, route } = request
      const owners = route === undefined ? [] : this.#ownersOf(route, coordinators)
      const lost = owners.find(({ ownerId }) => ownerId !== nodeId)
      // The list of live brokers decides only if the owners of the route are unknown. That list may
      // be stale, whereas leader epochs keep the cached leaders from going back in time.
      if (lost === undefined && (owners.length > 0 || !isBrokerGone)) continue
      const change = lost === undefined ? 'has been fenced' : `is no longer the ${lost.role}`
      const message = `${formatAddress(address)} did not respond, and broker ${nodeId} ${change}`
      const details = { reason: 'REQUEST_TIMEOUT', address, outcome: 'unknown' } as const
      this.#options.onReplaced(address)
      request.abandon(new NaruError('NARU_TIMEOUT', message, details), { isBrokerGone })
    }
  }

  /** The brokers that now have the roles on which a route depends, as far as they are known. */
  #ownersOf(route: Route, coordinators: ReadonlyMap<string, number | undefined>) {
    const owners =
      route.type === 'leader'
        ? route.partitions.map((partition) => ({
            role: `leader of ${formatPartition(partition)}`,
            ownerId: this.#options.leaderOf(partition),
          }))
        : [{ role: coordinatorRole(route), ownerId: coordinators.get(coordinatorRole(route)) }]
    return owners.filter(({ ownerId }) => ownerId !== undefined)
  }
}

/** Returns node ids by role; undefined for a coordinator that is unavailable. */
async function findCoordinators(routes: readonly Route[], others: SecondOpinion) {
  const distinct = new Map(
    routes.flatMap((route) => (route.type === 'leader' ? [] : [[coordinatorRole(route), route]])),
  )
  const lookups = [...distinct].map(async ([role, { key, type }]) => {
    return [role, await others.coordinatorOf(key, type).catch(ignoreUnavailable)] as const
  })
  return new Map(await Promise.all(lookups))
}

function coordinatorRole({ type, key }: { type: CoordinatorType; key: string }): string {
  return `coordinator of ${type} ${key}`
}

function ignoreUnavailable(error: unknown): undefined {
  if (!NaruError.is(error)) throw error
  return undefined
}
