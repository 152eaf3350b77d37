/** Runs this process's share of every mirror in the store. */
import { sleep } from '@naru/base'
import { Copier } from './copy/copier.ts'
import { PrefixedCopy } from './copy/prefixed-copy.ts'
import { PreservingCopy } from './copy/preserving-copy.ts'
import type { Definition } from './definition.ts'
import { messageOf } from './errors.ts'
import { Mirror, type WorkerContext } from './mirror.ts'
import { shardOf, shardProtocol } from './shards.ts'
import { synchronize } from './sync/synchronizer.ts'

const groupId = 'naru-mirror'
const tickMs = 250

interface RunningMirror {
  readonly mirror: Mirror
  readonly copier: Copier
  readonly done: Promise<unknown>
}

export class Worker implements AsyncDisposable {
  readonly context: WorkerContext
  /** Why this worker is not a member of the group, if its last attempt has failed. */
  failure: string | undefined
  /** By mirror id. */
  readonly #running = new Map<string, RunningMirror>()
  readonly #closing = new AbortController()
  readonly #done: Promise<unknown>
  #shards: ReadonlySet<number> = new Set()

  constructor(context: WorkerContext, sessionTimeoutMs: number) {
    this.context = context
    this.#done = Promise.all([this.#participate(sessionTimeoutMs), this.#supervise()])
  }

  get running(): RunningMirror[] {
    return [...this.#running.values()]
  }

  /** The mirror of a stored definition. Starts it if necessary. */
  mirrorOf(definition: Definition): Mirror {
    this.#closing.signal.throwIfAborted()
    const running = this.#running.get(definition.id) ?? this.#start(definition)
    this.#running.set(definition.id, running)
    return running.mirror
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort()
    await this.#done
  }

  #start(definition: Definition): RunningMirror {
    const { context } = this
    const mirror = new Mirror(context, definition)
    const Strategy = definition.mode === 'preserve' ? PreservingCopy : PrefixedCopy
    const copier = new Copier(mirror, new Strategy(context), (shard) => this.#shards.has(shard))
    const isOwner = () => this.#shards.has(shardOf(definition.name))
    return { mirror, copier, done: Promise.all([copier.run(), synchronize(mirror, isOwner)]) }
  }

  async #supervise(): Promise<void> {
    const { store, clock } = this.context
    const { signal } = this.#closing
    while (!signal.aborted) {
      for (const definition of store.mirrors.values()) this.mirrorOf(definition)
      await sleep(clock, tickMs, signal)
      const ids = new Set(store.mirrors.values().map(({ id }) => id))
      for (const id of this.#running.keys()) if (!ids.has(id)) void this.#stop(id)
    }
    await Promise.all(this.#running.keys().map((id) => this.#stop(id)))
  }

  async #stop(id: string): Promise<void> {
    const { mirror, done } = this.#running.get(id) as RunningMirror
    this.#running.delete(id)
    await Promise.all([mirror[Symbol.asyncDispose](), done])
  }

  async #participate(sessionTimeoutMs: number): Promise<void> {
    const { target, clock, logger } = this.context
    const { signal } = this.#closing
    const protocol = shardProtocol((shards) => {
      this.#shards = shards
      if (shards.size > 0) this.failure = undefined
      logger.info('mirror-shards-assigned', { shards: shards.size })
    })
    const timeouts = { sessionTimeoutMs, rebalanceTimeoutMs: sessionTimeoutMs }
    const options = { groupId, heartbeatIntervalMs: Math.ceil(sessionTimeoutMs / 10), ...timeouts }
    while (!signal.aborted) {
      const membership = target.groupMembership(options, protocol)
      const leave = () => membership.stop()
      signal.addEventListener('abort', leave)
      await membership.run().catch((err: unknown) => {
        this.failure = `The worker cannot join its group: ${messageOf(err)}`
        logger.error('mirror-group-failed', { err })
      })
      signal.removeEventListener('abort', leave)
      await sleep(clock, 4 * tickMs, signal)
    }
  }
}
