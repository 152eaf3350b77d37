import { addAbortListener } from 'node:events'

/** Stops waiting for an operation that cannot be canceled, by throwing the signal's reason. */
export async function abortable<T>(operation: Promise<T>, signal: AbortSignal): Promise<T> {
  const aborted = Promise.withResolvers<never>()
  using _listener = addAbortListener(signal, () => aborted.reject(signal.reason))
  return await Promise.race([operation, aborted.promise])
}
