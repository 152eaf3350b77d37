/** Logging and signal handling of a process that runs a broker or a service. */
import type { Logger } from '@naru/base'
import { keepAlive } from '@naru/platform'
import { createPinoLogger } from '@naru/runtime'

/** Ends a shutdown that hangs with no launcher left to kill it. Above the launcher's timeout. */
const orphanTimeoutMs = 35_000

export function createLogger(level: string, format: string): Promise<Logger> {
  return createPinoLogger({ level, isPretty: isPrettyLog(format) })
}

export function isPrettyLog(format: string): boolean {
  return format === 'auto' ? process.stdout.isTTY === true : format === 'pretty'
}

/**
 * Keeps the process alive until disposed. On a terminal, SIGINT reaches both the launcher and its
 * children, so a forked server ignores it and lets the launcher coordinate shutdown.
 */
export function stopRequested(): Disposable & { readonly reason: Promise<string> } {
  const { promise: reason, resolve } = Promise.withResolvers<string>()
  const onLauncherExit = () => {
    resolve('launcher exited')
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), orphanTimeoutMs).unref()
  }
  process.on('SIGTERM', () => resolve('SIGTERM'))
  process.on('SIGHUP', () => resolve('SIGHUP'))
  if (process.send === undefined) process.on('SIGINT', () => resolve('SIGINT'))
  else {
    process.on('SIGINT', () => {})
    process.on('disconnect', onLauncherExit)
    if (!process.connected) onLauncherExit()
  }
  const alive = keepAlive()
  return {
    reason,
    [Symbol.dispose]() {
      alive[Symbol.dispose]()
      process.off('disconnect', onLauncherExit)
    },
  }
}
