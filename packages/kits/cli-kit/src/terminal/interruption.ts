import { exitCodes } from '../exit-codes.ts'

/** Ctrl-C reaches the whole process group and npm forwards it too, so signals are debounced. */
const debounceMs = 500

/** Returns a signal that aborts on the first SIGINT or SIGTERM. A second one exits immediately. */
export function interruptSignal(): AbortSignal {
  const controller = new AbortController()
  let firstAt = 0
  const stop = () => {
    if (!controller.signal.aborted) {
      firstAt = performance.now()
      controller.abort()
    } else if (performance.now() - firstAt > debounceMs) {
      process.exit(exitCodes.interrupted)
    }
  }
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, stop)
  return controller.signal
}
