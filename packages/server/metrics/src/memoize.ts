import type { Clock } from '@naru/base'

/** Shares one call of `load` among callers: while it runs, and for `maxAgeMs` after it settles. */
export function memoize<T>(
  clock: Pick<Clock, 'setTimer'>,
  maxAgeMs: number,
  load: () => Promise<T>,
): () => Promise<T> {
  let current: Promise<T> | undefined
  const expire = () => {
    current = undefined
  }
  return () => {
    current ??= load().finally(() => clock.setTimer(maxAgeMs, expire))
    return current
  }
}
