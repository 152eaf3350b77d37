import type { Pause } from '../processes/pause.ts'

/** Stops and restarts brokers, which may be local processes or containers. */
export interface BrokerControl {
  /** Sends SIGKILL. Resolves after the broker exits, with the kill time in epoch milliseconds. */
  kill(nodeId: number): Promise<number>
  /** Requests a controlled shutdown. Resolves after the broker exits. */
  stop(nodeId: number): Promise<void>
  /** Restarts a stopped broker. Resolves once it is running, possibly before it has caught up. */
  restart(nodeId: number): Promise<void>
  /** Freezes a broker without closing its connections. */
  pause(nodeId: number): Promise<Pause>
}
