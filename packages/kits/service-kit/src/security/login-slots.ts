import { abortable, pLimit } from '@naru/async'
import { type Clock, SharedLimit } from '@naru/base'
import { HttpError } from '../http-error.ts'

/** Each login costs a connection and, with SCRAM, a key derivation. */
const maxRunning = 64
const maxPending = 1_024
const maxWaitMs = 10_000
const subject = 'pending logins'

interface Address {
  readonly names: SharedLimit
  readonly limit: ReturnType<typeof pLimit>
}

/**
 * Bounds the logins that a service has pending at the cluster, so that a flood of them cannot lock
 * other users out. A user name is not verified yet, and an attacker can invent any number. The
 * limit is therefore divided among client addresses first, and each address's share among names.
 * Logins queue instead of failing at once, because all callers behind a reverse proxy have one
 * address.
 */
export class LoginSlots {
  readonly #clock: Pick<Clock, 'setTimer'>
  readonly #pending = new SharedLimit({ subject, capacity: maxPending })
  readonly #limit = pLimit(maxRunning)
  readonly #addresses = new Map<string, Address>()

  constructor(clock: Pick<Clock, 'setTimer'>) {
    this.#clock = clock
  }

  /** Rejects with status 429 beyond a share, or if the login cannot start in time. */
  async run<T>(address: string, principal: string, login: () => Promise<T>): Promise<T> {
    const { names, limit } = this.#addresses.get(address) ?? {
      names: new SharedLimit({ subject, capacity: () => this.#pending.shareOf(address) }),
      limit: pLimit(maxRunning / 2),
    }
    // `SharedLimit` gives all of its capacity to `User:ANONYMOUS`. The prefix keeps a client from
    // gaining that by claiming this name.
    const name = names.tryAcquire(`claimed ${principal}`)
    if (name === undefined) throw tooManyLogins()
    this.#addresses.set(address, { names, limit })
    const pending = this.#pending.hold(address, 1)
    const timeout = new AbortController()
    const timer = this.#clock.setTimer(maxWaitMs, () => timeout.abort(tooManyLogins()))
    const start = () => {
      timer.cancel()
      timeout.signal.throwIfAborted()
      return login()
    }
    const result = limit(() => this.#limit(start)).finally(() => {
      pending[Symbol.dispose]()
      name[Symbol.dispose]()
      if (names.used === 0) this.#addresses.delete(address)
    })
    return abortable(result, timeout.signal)
  }
}

function tooManyLogins(): HttpError {
  return new HttpError(429, 'Too many logins are pending')
}
