import type { Clock, ClusterTime } from '@naru/base'

/** The time of a broker whose clock is always confirmed. */
export function trustedTime(clock: Pick<Clock, 'now'>): ClusterTime {
  const now = () => clock.now()
  return {
    recordTimeMs: now,
    appendTimeMs: now,
    agreedTimeMs: now,
    expiryTimeMs: now,
    plausibleTimes: () => ({ earliestMs: now(), latestMs: now() }),
  }
}
