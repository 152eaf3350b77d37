const pollIntervalMs = 10
/** Generous enough for a heavily loaded machine. */
const defaultTimeoutMs = 60_000

/**
 * Polls until `check` returns a value. Rejects with the description on timeout; a function can
 * describe the state at that time.
 */
export async function eventually<T>(
  description: string | (() => string),
  check: () => Promise<T | undefined> | T | undefined,
  timeoutMs = defaultTimeoutMs,
): Promise<T> {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    const result = await check()
    if (result !== undefined) return result
    if (performance.now() >= deadline) {
      const subject = typeof description === 'string' ? description : description()
      throw new Error(`Timed out after ${timeoutMs} ms waiting for: ${subject}`)
    }
    await new Promise((resolve) => setTimeout(resolve, pollIntervalMs))
  }
}

/** Rejects with the description if the promise does not settle in time. */
export function within<T>(timeoutMs: number, description: string, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const onTimeout = () =>
      reject(new Error(`Timed out after ${timeoutMs} ms waiting for: ${description}`))
    const timer = setTimeout(onTimeout, timeoutMs)
    promise.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}
