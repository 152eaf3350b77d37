/** Tracks what a client has created, so that closing the client closes it too. */

import { unlessAborted } from '@naru/async'
import type { Clock } from '@naru/base'
import { closedError, NaruError } from './errors.ts'
import { checkOptions, is, type Rules } from './validation.ts'

/** Limits the duration of a `close` call. */
export interface CloseOptions {
  /**
   * The time after which unfinished work is abandoned. May be `Infinity`, which is the default of a
   * producer and of a queue. Otherwise the default is 30 s.
   */
  readonly timeoutMs?: number | undefined
}

export const closeRules: Rules<CloseOptions> = { timeoutMs: is.number(0) }

export function closeTimeoutOf(options: CloseOptions, defaultMs = 30_000): number {
  return checkOptions('close', options, closeRules).timeoutMs ?? defaultMs
}

export interface Resource {
  /** Must be idempotent. */
  close(options: CloseOptions): Promise<void>
  /** Whether this member may outlast the default timeout of its client, though not a given one. */
  readonly hasOwnTimeout?: boolean
}

/** The share of a client's timeout that its group members may use. The rest is for producers. */
const memberShare = 2 / 3

export class Resources {
  readonly #parent: Resources | undefined
  readonly #members = new Set<Resource>()
  readonly #others = new Set<Pick<WeakRef<Resource>, 'deref'>>()
  #isClosed = false

  /** `parent` also closes the resources that are added here. */
  constructor(parent?: Resources) {
    this.#parent = parent
  }

  /** Holds a running group member until the result is disposed of. Throws NARU_CLOSED if closed. */
  addMember(member: Resource): Disposable {
    if (this.#isClosed) throw closedError('client')
    const inParent = this.#parent?.addMember(member)
    this.#members.add(member)
    return disposable(() => this.#members.delete(member), inParent)
  }

  /** Holds a resource until the result is disposed of. */
  add(resource: Resource): Disposable {
    return this.#add({ deref: () => resource })
  }

  /** Holds a resource that need not be closed while it is idle, without keeping it alive. */
  addWeak(resource: Resource): void {
    finalizer.register(resource, this.#add(new WeakRef(resource)))
  }

  /** Closes the group members first, because their handlers may still use the other resources. */
  async close(clock: Clock, options: CloseOptions): Promise<void> {
    this.#isClosed = true
    const timeoutMs = closeTimeoutOf(options)
    const startMs = clock.monotonic()
    const memberMs = memberShare * timeoutMs
    const optionsOf = ({ hasOwnTimeout }: Resource) =>
      hasOwnTimeout && options.timeoutMs === undefined ? {} : { timeoutMs: memberMs }
    await Promise.all([...this.#members].map((member) => member.close(optionsOf(member))))
    const leftMs = timeoutMs - Math.min(clock.monotonic() - startMs, memberMs)
    const closing = [...this.#others].map((reference) => reference.deref()?.close({}))
    await resolvesWithin(clock, leftMs, Promise.all(closing))
  }

  #add(reference: Pick<WeakRef<Resource>, 'deref'>): Disposable {
    this.#others.add(reference)
    const inParent = this.#parent === undefined ? undefined : this.#parent.#add(reference)
    return disposable(() => this.#others.delete(reference), inParent)
  }
}

const finalizer = new FinalizationRegistry<Disposable>((entry) => entry[Symbol.dispose]())

function disposable(remove: () => void, inParent: Disposable | undefined): Disposable {
  return {
    [Symbol.dispose]() {
      remove()
      inParent?.[Symbol.dispose]()
    },
  }
}

export function closeTimeoutError(timeoutMs: number): NaruError {
  const message = `The member did not finish and leave its group in ${Math.round(timeoutMs)} ms`
  return new NaruError('NARU_TIMEOUT', message, { outcome: 'unknown' })
}

/** Waits for `work` for at most `timeoutMs`, and returns whether it has resolved by then. */
export async function resolvesWithin(
  clock: Clock,
  timeoutMs: number,
  work: Promise<unknown>,
): Promise<boolean> {
  const timeout = new AbortController()
  const timer =
    timeoutMs === Infinity
      ? undefined
      : clock.setTimer(Math.max(0, timeoutMs), () => timeout.abort())
  try {
    await unlessAborted(work, timeout.signal)
    return !timeout.signal.aborted
  } finally {
    timer?.cancel()
  }
}
