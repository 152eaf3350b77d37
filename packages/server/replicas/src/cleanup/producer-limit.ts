import type { Clock, Logger } from '@naru/base'
import { trimProducerStates } from '@naru/partition'
import type { Partitions } from '../partitions/partitions.ts'

const checkIntervalMs = 1_000
/** Trimming below the limit keeps it infrequent. */
const retainedShare = 0.9

/** Enforces `naru.producer.state.max.entries` until disposed of. See KIP-936 for the problem. */
export function limitProducerState(
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  partitions: Pick<Partitions, 'all'>,
  maxEntries: number,
): Disposable {
  const check = () => {
    timer = clock.setTimer(checkIntervalMs, check)
    const states = Array.from(partitions.all(), ({ state }) => state.producers)
    const entries = states.reduce((sum, { entryCount }) => sum + entryCount, 0)
    if (entries <= maxEntries) return
    logger.warn('producer-state-limit-reached', { entries, maxEntries })
    trimProducerStates(states, maxEntries * retainedShare)
  }
  let timer = clock.setTimer(checkIntervalMs, check)
  return { [Symbol.dispose]: () => timer.cancel() }
}
