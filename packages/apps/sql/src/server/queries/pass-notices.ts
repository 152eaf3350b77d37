import type { Clock, Timer } from '@naru/base'
import type { Notice } from '../query-report.ts'
import type { Call } from '../threads/channel.ts'
import type { Chunk, SelectJob } from './result.ts'

const intervalMs = 1000

/** Passes the notices of a query to the main thread periodically, and again on disposal. */
export function passNotices(
  clock: Clock,
  { wantsNotices }: Pick<SelectJob, 'wantsNotices'>,
  { emit }: Call<Chunk>,
  current: () => readonly Notice[],
): Disposable | undefined {
  if (!wantsNotices) return undefined
  const pass = () => void emit({ text: '', count: 0, cursors: [], notices: current() })
  let timer: Timer
  const schedule = () => {
    timer = clock.setTimer(intervalMs, () => {
      pass()
      schedule()
    })
  }
  schedule()
  return {
    [Symbol.dispose]() {
      timer.cancel()
      pass()
    },
  }
}
