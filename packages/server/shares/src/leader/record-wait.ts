/**
 * Naru's extension of ShareFetch: a long poll that reports records, but acquires none. A worker
 * with room for one record can leave an ordinary fetch waiting at only one broker, or it might get
 * several records. With this request it waits at all brokers, and then fetches where records are.
 */
import type { Clock } from '@naru/base'
import { isError, type KafkaError, type Result } from '@naru/model'
import type { Entry, Session } from './share-fetch.ts'
import type { ShareLeader } from './share-leader.ts'

export interface WaitLimits {
  readonly maxWaitMs: number
  /** Calls back if the member needs the response now, because it has sent another request. */
  readonly onInterrupt: (callback: () => void) => void
}

interface WaitOptions extends WaitLimits {
  readonly clock: Clock
  /** Checks the caller's permission, and returns the share-partition, which may be loading. */
  readonly resolve: (entry: Entry) => Result<ShareLeader>
}

/** Whether a fetch of the session would find anything to read now. */
export function hasRecords({ partitions }: Session): boolean {
  return partitions.values().some(({ attachment }) => attachment?.leader.turns.isReadable)
}

/**
 * Waits until a partition of the session has records or an error, and returns the errors. May end
 * early without either. No wakeup is lost, because the check and the parking are one step.
 */
export async function waitForRecords(
  session: Session,
  options: WaitOptions,
): Promise<Map<Entry, KafkaError>> {
  const resolved = [...session.partitions.values().map(options.resolve)]
  const leaders = resolved.filter((leader): leader is ShareLeader => !isError(leader))
  if (options.maxWaitMs > 0 && leaders.length === resolved.length && !hasRecords(session))
    await park(session, leaders, options)
  const errors = new Map<Entry, KafkaError>()
  for (const entry of session.partitions.values()) {
    const leader = options.resolve(entry)
    const error = isError(leader) ? leader : leader.stateError
    if (error !== undefined) errors.set(entry, error)
  }
  return errors
}

function park(
  { endListeners }: Session,
  leaders: readonly ShareLeader[],
  { clock, maxWaitMs, onInterrupt }: WaitOptions,
): Promise<void> {
  return new Promise((resolve) => {
    const wake = () => {
      timer.cancel()
      endListeners.delete(wake)
      for (const { turns } of leaders) turns.watchers.delete(wake)
      resolve()
    }
    const timer = clock.setTimer(maxWaitMs, wake)
    endListeners.add(wake)
    for (const { turns } of leaders) turns.watchers.add(wake)
    onInterrupt(wake)
  })
}
