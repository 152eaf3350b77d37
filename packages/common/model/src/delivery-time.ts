/** In March 1973. Above every allowed delay, and above epoch seconds for 3,000 years. */
const minTimeMs = 1e11

/**
 * Whether the time of a delivery is 0, for at once, or plausible as epoch milliseconds. Other
 * queues take a duration or epoch seconds. Either would be a time in the 1970s here, so that a job
 * meant for tomorrow would run now, and a retry that costs no attempt would loop without a pause.
 */
export function isDeliveryTime(timeMs: unknown): boolean {
  if (typeof timeMs !== 'number' || timeMs > Number.MAX_SAFE_INTEGER) return false
  return timeMs === 0 || timeMs >= minTimeMs
}

/** What an error says that {@link isDeliveryTime} expects. */
export const expectedDeliveryTime = 'epoch milliseconds (not a duration or seconds)'
