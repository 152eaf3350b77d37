/**
 * Settles like `work`, but rejects with the signal's reason as soon as it aborts. The work itself
 * continues, and its outcome is then ignored.
 */
export function abortable<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason)
    if (signal.aborted) abort()
    signal.addEventListener('abort', abort)
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}

/** Like {@link abortable}, but resolves with undefined when the signal aborts. */
export function unlessAborted<T>(
  work: Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T | undefined> {
  return abortable(work, signal).catch((error: unknown) => {
    if (signal?.aborted && error === signal.reason) return undefined
    throw error
  })
}
