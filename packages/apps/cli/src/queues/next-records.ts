import type { Client, FetchedRecords, FetchFrom, FetchLimits } from '@naru/client'

export interface Waiting {
  /** Makes a wait reject with the signal's reason. */
  readonly signal: AbortSignal
  /** Called once for each wait that lasts. */
  onWait(position: FetchFrom): void
}

const maxWaitMs = 500
const quietFetches = 3

/**
 * Fetches until the offset advances, or `isFinal` accepts a response. An open transaction or a
 * quota can keep the fetches empty for any length of time.
 */
export async function nextRecords(
  client: Client,
  from: FetchFrom,
  options: Waiting & { limits: FetchLimits; isFinal?(fetched: FetchedRecords): boolean },
): Promise<FetchedRecords> {
  for (let fetches = 0; ; fetches++) {
    options.signal.throwIfAborted()
    if (fetches === quietFetches) options.onWait(from)
    const limits = { ...options.limits, maxWaitMs: fetches === 0 ? 0 : maxWaitMs }
    const fetched = await client.fetch(from, limits)
    if (fetched.nextOffset > from.offset || options.isFinal?.(fetched)) return fetched
  }
}
