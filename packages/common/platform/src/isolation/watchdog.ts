import { createContext, Script } from 'node:vm'

const context = createContext()
const script = new Script('task()')

/** A computation needs more time or memory than it was given. */
export class ResourceLimitError extends RangeError {
  override readonly name = 'ResourceLimitError'
}

/**
 * Interrupts a synchronous task after `timeoutMs`. No `finally` block runs then, so the task must
 * not load modules or leave shared state half updated. Each call starts a thread.
 */
export function withTimeout<T>(activity: string, timeoutMs: number, task: () => T): T {
  context['task'] = task
  try {
    return script.runInContext(context, { timeout: timeoutMs, displayErrors: false })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
    throw new ResourceLimitError(`${activity} took more than ${timeoutMs} ms`)
  } finally {
    context['task'] = undefined
  }
}
