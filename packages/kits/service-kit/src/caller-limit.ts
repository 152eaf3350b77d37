import { SharedLimit } from '@naru/base'
import { HttpError } from './http-error.ts'
import type { Caller } from './security/caller.ts'

/**
 * A limit that a config key sets for the whole service. One authenticated user may use only
 * `principal.share.percent` of what the others leave, so that no user can exhaust it.
 */
export class CallerLimit<Key extends string = string> extends SharedLimit {
  /** @param subject What is counted, in the plural. */
  constructor(
    config: Readonly<Record<NoInfer<Key> | 'principal.share.percent', number>>,
    key: Key,
    subject: string,
  ) {
    const sharePercent = config['principal.share.percent']
    super({ subject: `${subject} (${key})`, capacity: config[key], sharePercent })
  }

  /**
   * Takes one unit until the result is disposed of, or throws an `HttpError`. Call it only after
   * the caller has been authorized.
   */
  acquire({ principal }: Pick<Caller, 'principal'>, errorCode = 429): Disposable {
    const lease = this.tryAcquire(principal)
    if (lease === undefined) throw new HttpError(errorCode, this.explain(principal))
    return lease
  }
}
