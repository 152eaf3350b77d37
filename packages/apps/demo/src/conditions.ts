import { Failure } from '@naru/cli-kit'

/** A condition variable: waiters re-evaluate their predicate on each `notifyAll()`. */
export class Conditions {
  readonly #waiters = new Set<() => void>()

  notifyAll(): void {
    for (const check of [...this.#waiters]) check()
  }

  /** Resolves with the first defined result of `find`. Rejects after `timeoutMs`. */
  until<T>(
    find: () => T | undefined,
    options: { description: string; timeoutMs: number },
  ): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const check = () => {
      const result = find()
      if (result !== undefined) resolve(result)
    }
    const timer = setTimeout(() => {
      const message = `Timed out after ${options.timeoutMs / 1000} s waiting for ${options.description}`
      reject(new Failure('NO_RECOVERY', message))
    }, options.timeoutMs)
    timer.unref()
    this.#waiters.add(check)
    check()
    return promise.finally(() => {
      clearTimeout(timer)
      this.#waiters.delete(check)
    })
  }
}
