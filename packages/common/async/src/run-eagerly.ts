/**
 * Sequential code that rarely has to wait. Unlike an async function, an eager one allocates no
 * promise until it does, and its caller can tell whether it has finished.
 */

/** A generator that waits with `yield* wait(promise)`, and returns a `T`. */
export type Eager<T> = Generator<Promise<unknown>, T, unknown>

/** Like `await`, but continues at once if `value` is not a promise. */
export function* wait<T>(value: T | Promise<T>): Eager<T> {
  return value instanceof Promise ? ((yield value) as T) : value
}

/** Returns undefined if `work` ends without waiting. Errors before its first wait are thrown. */
export function runEagerly(work: Eager<void>): Promise<void> | undefined {
  return resume(work, work.next())
}

function resume(
  work: Eager<void>,
  step: IteratorResult<Promise<unknown>, void>,
): Promise<void> | undefined {
  if (step.done) return undefined
  return step.value.then(
    (value) => resume(work, work.next(value)),
    (error: unknown) => resume(work, work.throw(error)),
  )
}
