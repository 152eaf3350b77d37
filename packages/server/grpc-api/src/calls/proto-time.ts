import type { Duration, Timestamp } from '@naru/proto'

/** Returns undefined for a negative (unknown) timestamp. */
export function timestampOf(ms: number): Timestamp | undefined {
  return ms < 0 ? undefined : durationOf(ms)
}

export function durationOf(ms: number): Duration {
  const seconds = Math.floor(ms / 1000)
  return { seconds: String(seconds), nanos: (ms - seconds * 1000) * 1_000_000 }
}

export function millisecondsOf({ seconds, nanos }: Duration): number {
  return Number(seconds) * 1000 + Math.floor(nanos / 1_000_000)
}
