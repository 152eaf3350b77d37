/** An open transaction or a quota can hold up a read of dead letters for any length of time. */
import type { RangeOptions } from '../consumer/range-reader.ts'
import type { DeadLetterOptions } from './options.ts'

const quietWaitMs = 1000

/** The options of one read, which reports each offset at which it waits for long. */
export function waitingOptions({ signal, budget, onWait }: DeadLetterOptions): RangeOptions {
  let waiting = { offset: -1n, totalMs: 0 }
  return {
    signal,
    budget,
    waitsForTransactions: true,
    onWait({ topic, partition, offset }, waitMs) {
      const beforeMs = waiting.offset === offset ? waiting.totalMs : 0
      waiting = { offset, totalMs: beforeMs + waitMs }
      if (beforeMs <= quietWaitMs && waiting.totalMs > quietWaitMs)
        onWait?.({ topic, partition, offset })
    },
  }
}

export function isInterruption(error: unknown, signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true && error === signal.reason
}
