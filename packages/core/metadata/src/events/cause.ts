/** The stored cause of a fencing that the broker requested. Part of the metadata log format. */
export const fenceRequestedCause = 'asked for it'

/** Returns the name under which APIs report a stored cause. */
export function formatCause(cause: string): string {
  return cause === fenceRequestedCause ? 'fencing requested' : cause
}
