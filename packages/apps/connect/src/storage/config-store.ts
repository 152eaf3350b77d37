import { EventEmitter } from 'node:events'
import { sleep } from '@naru/base'
import { NaruError } from '@naru/client'
import { CompactedTopic, FencedWriter, type StoreRecord } from '@naru/service-kit'
import type { WorkerContext } from '../config/worker-keys.ts'
import { ConfigState, configRecords, type RestartRequest } from './config-state.ts'

type ConfigEvents = EventEmitter<{ change: []; restart: [RestartRequest] }>

const maxRetryBackoffMs = 200

/**
 * The config topic. Any worker may write to it: the writers fence each other, so an update that was
 * derived from stale state cannot commit, and no request has to be forwarded to a leader.
 */
export class ConfigStore {
  readonly state: ConfigState
  /** Emits for the records that follow `open`. */
  readonly events: ConfigEvents
  readonly topic: CompactedTopic
  readonly #context: WorkerContext
  readonly #writer: FencedWriter

  private constructor(
    context: WorkerContext,
    state: ConfigState,
    events: ConfigEvents,
    topic: CompactedTopic,
  ) {
    this.state = state
    this.events = events
    this.topic = topic
    this.#context = context
    this.#writer = new FencedWriter(context.client, topic, {
      barrier: configRecords.barrier,
      checkLeadership() {},
    })
  }

  static async open(context: WorkerContext): Promise<ConfigStore> {
    const state = new ConfigState()
    const events: ConfigEvents = new EventEmitter()
    const topic = await CompactedTopic.open(context, {
      name: context.config['config.storage.topic'],
      replicationFactor: context.config['config.storage.replication.factor'],
      apply(record, offset) {
        const request = state.apply(record, Number(offset))
        if (request === undefined) events.emit('change')
        else events.emit('restart', request)
      },
    })
    return new ConfigStore(context, state, events, context.resources.use(topic))
  }

  /** Atomically writes what `derive` makes of the latest state. It may be called repeatedly. */
  async update(
    derive: (state: ConfigState) => readonly StoreRecord[],
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, random } = this.#context
    for (;;) {
      try {
        return await this.#writer.write(
          () => ({ records: derive(this.state), result: undefined }),
          signal,
        )
      } catch (error) {
        if (!isContention(error)) throw error
        await sleep(clock, random.uint32() % maxRetryBackoffMs, signal)
      }
    }
  }
}

function isContention(error: unknown): boolean {
  const names = ['PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH', 'CONCURRENT_TRANSACTIONS']
  return (
    NaruError.is(error) &&
    error.outcome === 'not-applied' &&
    names.includes(error.kafka?.name ?? '')
  )
}
