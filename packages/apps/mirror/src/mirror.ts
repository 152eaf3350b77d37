/** A mirror, as one worker runs it. definition.ts explains its modes. */
import { type Client, connect } from '@naru/client'
import { logErrors } from '@naru/client/internal'
import type { ServiceContext } from '@naru/service-kit'
import { type Definition, selectsTopic, targetTopicOf } from './definition.ts'
import { readSourceConfig } from './source-config.ts'
import type { Link, Store } from './store.ts'

/** What the mirrors of one worker share. */
export interface WorkerContext extends Pick<ServiceContext, 'clock' | 'random' | 'logger'> {
  readonly target: Client
  readonly store: Store
  readonly syncIntervalMs: number
  /** The replication factor of the topics that the workers create for themselves. */
  readonly replicationFactor: number
  /** The files and directories that a request may name as its `sourceConfig`. */
  readonly allowedPaths: readonly string[]
}

/** One mirror on one worker: its current definition and its connection to the source. */
export class Mirror implements AsyncDisposable {
  readonly context: WorkerContext
  readonly #initial: Definition
  readonly #closing = new AbortController()
  #source: Promise<Client> | undefined
  #active: { readonly version: number; readonly links: readonly Link[] } | undefined

  constructor(context: WorkerContext, definition: Definition) {
    this.context = context
    this.#initial = definition
  }

  /** Selects no topics once the mirror is deleted. */
  get definition(): Definition {
    const current = this.context.store.mirrors.get(this.#initial.name)
    return current?.id === this.#initial.id ? current : { ...this.#initial, topics: [] }
  }

  /** Aborted on disposal. */
  get signal(): AbortSignal {
    return this.#closing.signal
  }

  /**
   * The links whose copy exists, even if the topic was since removed from the mirror or promoted.
   */
  get links(): Link[] {
    return linksOf(this.context.store, this.#initial).filter((link) => link.targetTopicId !== '')
  }

  /** The topics that are being copied. The same array until the store's configs change. */
  get activeLinks(): readonly Link[] {
    const version = this.context.store.configVersion
    if (this.#active === undefined || this.#active.version !== version) {
      const { definition } = this
      const isActive = (link: Link) => !link.isPromoted && selectsTopic(definition, link.topic)
      this.#active = { version, links: this.links.filter(isActive) }
    }
    return this.#active.links
  }

  /** Connects on first use, and again after a failed attempt. */
  async source(): Promise<Client> {
    this.signal.throwIfAborted()
    this.#source ??= this.#connect().catch((error: unknown) => {
      this.#source = undefined
      throw error
    })
    return this.#source
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort()
    await (await this.#source?.catch(() => undefined))?.destroy()
  }

  async #connect(): Promise<Client> {
    const { name, source, sourceConfig: file } = this.#initial
    const { clock, random, logger } = this.context
    const security = file ? await readSourceConfig(file, source) : {}
    const timeouts = { retryTimeoutMs: 10_000, unknownTopicTimeoutMs: 2000 }
    return connect(source, {
      ...security,
      ...timeouts,
      clientId: `mirror-${name}`,
      clock,
      random,
      tracing: false,
      onError: logErrors(logger, clock),
    })
  }
}

/** Omits the links that a deleted mirror of the same name, but of the other mode, has left. */
export function linksOf({ links }: Store, definition: Definition): Link[] {
  const isOwn = ({ mirror, topic, targetTopic }: Link) =>
    mirror === definition.name && targetTopic === targetTopicOf(definition, topic)
  return [...links.values().filter(isOwn)]
}

/** Whether any topic has been promoted, after which applications may run on the target. */
export function hasPromoted(store: Store, definition: Definition): boolean {
  return definition.hasPromoted || linksOf(store, definition).some(({ isPromoted }) => isPromoted)
}

export function partitionsOf({ partitions }: Link): number[] {
  return Array.from({ length: partitions }, (_, partition) => partition)
}
