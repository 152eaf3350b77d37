/**
 * Runs this process's share of every mirror in the store. The workers of a target cluster form a
 * group, which assigns each some shards (shards.ts). definition.ts explains the modes of a mirror.
 */

import { unlessAborted } from '@naru/async'
import { GroupMember } from '@naru/service-kit'
import { Copier } from './copy/copier.ts'
import { PreservingCopy } from './copy/preserving-copy.ts'
import { TransactionalCopy } from './copy/transactional-copy.ts'
import type { Definition } from './definition.ts'
import { messageOf } from './errors.ts'
import { Mirror, type WorkerContext } from './mirror.ts'
import { shardOf, shardProtocol } from './shards.ts'
import { synchronize } from './sync/synchronizer.ts'

const groupId = 'naru-mirror'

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
  readonly #member: GroupMember
  readonly #supervising: Promise<void>
  #shards: ReadonlySet<number> = new Set()

  constructor(context: WorkerContext, sessionTimeoutMs: number) {
    this.context = context
    this.#member = this.#createMember(sessionTimeoutMs)
    this.#member.start()
    this.#supervising = this.#supervise()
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
    await Promise.all([this.#member[Symbol.asyncDispose](), this.#supervising])
  }

  #start(definition: Definition): RunningMirror {
    const { context } = this
    const mirror = new Mirror(context, definition)
    const Strategy = definition.mode === 'preserve' ? PreservingCopy : TransactionalCopy
    const copier = new Copier(mirror, new Strategy(context), (shard) => this.#shards.has(shard))
    const isOwner = () => this.#shards.has(shardOf(definition.name))
    return { mirror, copier, done: Promise.all([copier.run(), synchronize(mirror, isOwner)]) }
  }

  async #supervise(): Promise<void> {
    const { store } = this.context
    const { signal } = this.#closing
    while (!signal.aborted) {
      for (const definition of store.mirrors.values()) this.mirrorOf(definition)
      await unlessAborted(store.nextConfigChange(), signal)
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

  #createMember(sessionTimeoutMs: number): GroupMember {
    const { target: client, clock, logger } = this.context
    const timeouts = { sessionTimeoutMs, rebalanceTimeoutMs: sessionTimeoutMs }
    return new GroupMember({
      client,
      clock,
      group: { groupId, heartbeatIntervalMs: Math.ceil(sessionTimeoutMs / 10), ...timeouts },
      protocol: shardProtocol((shards) => {
        this.#shards = shards
        if (shards.size > 0) this.failure = undefined
        logger.info('mirror-shards-assigned', { shards: shards.size })
      }),
      onFailure: (err) => {
        this.failure = `The worker cannot join its group: ${messageOf(err)}`
        logger.error('mirror-group-failed', { err })
      },
    })
  }
}
