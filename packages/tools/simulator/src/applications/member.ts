/** An application that consumes as a member of the group, and never restarts its consumer. */
import type {
  AssignedPartition,
  BatchRecord,
  GroupConsumer,
  GroupConsumerOptions,
  TopicPartition,
} from '@naru/client'
import { Application, callLimitMs, closeTimeoutMs, type Environment } from './application.ts'
import {
  groupId,
  inputTopic,
  outputTopic,
  type Protocol,
  type Style,
  timeouts,
} from './application-options.ts'
import type { Handling, Tenure } from './operation-log.ts'

const classic = { heartbeatIntervalMs: timeouts.heartbeatMs, sessionTimeoutMs: timeouts.sessionMs }
const protocolOptions: Record<Protocol, Partial<GroupConsumerOptions>> = {
  eager: { ...classic, strategies: ['range'] },
  cooperative: { ...classic, strategies: ['cooperative-sticky'] },
  consumer: { protocol: 'consumer' },
}
const commitIntervalMs = 1_000
const stuckMs = timeouts.maxPollMs + 3 * timeouts.heartbeatMs
/** The running handlers, the final commit, and leaving the group. */
const abortLimitMs = stuckMs + 2 * callLimitMs

/** Thrown by a handler whose next attempt succeeds. */
class HandlerFailure extends Error {}

export class Member {
  readonly application: Application
  /** The transactional id and, for a static member, its `group.instance.id`. */
  readonly instanceId: string
  readonly #environment: Environment
  readonly #consumer: GroupConsumer
  readonly #style: Style
  readonly #order: Tenure['order']
  readonly #concurrency: number
  readonly #commitsManually: boolean
  readonly #owned = new Map<number, Tenure>()
  readonly #stopping = new AbortController()
  readonly #running: Promise<void>
  #isConsumerClosed = false
  #runningHandlers = 0
  #stuckHandler: 'none' | 'next' | 'done' = 'none'

  constructor(name: string, instanceId: string, environment: Environment) {
    this.instanceId = instanceId
    const application = new Application(name, environment)
    const { random, client } = application
    this.application = application
    this.#environment = environment
    this.#style = random.pick(environment.options.styles)
    const isConcurrent = this.#style === 'process'
    const order = isConcurrent && random.chance(0.5) ? 'key' : 'partition'
    this.#order = this.#style === 'transform' ? 'transaction' : order
    this.#concurrency = isConcurrent ? random.pick([1, 3, 16]) : 1
    this.#commitsManually = this.#style !== 'transform' && random.chance(0.3)
    const protocol = random.pick(environment.options.protocols)
    const callbackMs = random.pick([0, 0, 300])
    const delay = () => (callbackMs > 0 ? application.clock.sleep(callbackMs) : undefined)
    application.log(
      `starts as ${instanceId}: ${protocol}, ${this.#style} by ${this.#order}, concurrency ${this.#concurrency}, manual ${this.#commitsManually}`,
    )
    this.#consumer = client.consumer({
      groupId,
      ...protocolOptions[protocol],
      ...(environment.options.isStatic && { instanceId }),
      isolationLevel: 'read_committed',
      commit: this.#commitsManually ? 'manual' : 'processed',
      autoCommitIntervalMs: commitIntervalMs,
      maxPollIntervalMs: timeouts.maxPollMs,
      fetchMaxWaitMs: 1_500,
      onAssigned: async (partitions) => {
        this.#onAssigned(partitions)
        await delay()
      },
      onRevoked: async (partitions) => {
        this.#release(partitions, 'revoked')
        await delay()
        if (this.#commitsManually) await this.#commit(() => this.#consumer.commit())
      },
      onLost: async (partitions) => {
        this.#release(partitions, 'lost')
        await delay()
      },
    })
    this.#running = this.#run()
    if (this.#commitsManually) void this.#commitPeriodically()
  }

  /** Ends the consumer in one of the ways that the client offers, and closes the client. */
  async close(): Promise<void> {
    const { application } = this
    application.state = 'closing'
    const method = application.random.pick(['signal', 'consumer', 'client'] as const)
    application.log(`stops its consumer through the ${method}`)
    if (method !== 'signal') void this.#excuseAbandonedHandlers(method)
    if (method === 'signal') {
      this.#stopping.abort()
      await application.call('abort', abortLimitMs, () => this.#running)
    } else if (method === 'consumer') {
      const options = { timeoutMs: closeTimeoutMs }
      await application.call('close', closeTimeoutMs + 1, () => this.#consumer.close(options))
    }
    this.#isConsumerClosed = method !== 'client'
    await application.close()
    await application.call('the last handler', stuckMs, () => this.#running)
    application.check(this.#owned.size === 0, 'close ends every assignment', [
      ...this.#owned.keys(),
    ])
  }

  /** Makes the next handler outlast `maxPollIntervalMs`. */
  stallNextHandler(): void {
    if (this.#stuckHandler === 'none') this.#stuckHandler = 'next'
  }

  async pauseBriefly(): Promise<void> {
    const { application } = this
    const owned = () =>
      [...this.#owned.keys()].map((partition) => ({ topic: inputTopic, partition }))
    if (this.#owned.size === 0) return
    application.log('pauses its partitions')
    this.#consumer.pause(owned())
    await application.clock.sleep(application.random.below(3_000))
    if (this.#owned.size > 0) this.#consumer.resume(owned())
  }

  crash(): void {
    this.application.log('crashes')
    this.application.disturb(timeouts.sessionMs)
    this.application.crash()
    this.#release([...this.#owned.values()], 'crashed')
  }

  /** `close` waits for the running handlers for a documented share of its timeout. */
  async #excuseAbandonedHandlers(method: 'consumer' | 'client'): Promise<void> {
    const isLoop = this.#style === 'subscribe' || this.#style === 'batches'
    const share = (isLoop ? 1 / 10 : 1 / 2) * (method === 'client' ? 2 / 3 : 1)
    await this.application.clock.sleep(share * closeTimeoutMs - 1)
    if (this.#runningHandlers > 0) this.application.disturb(0)
  }

  async #run(): Promise<void> {
    const { application } = this
    try {
      await this.#consume()
      application.check(application.state !== 'running', 'a consumer runs until it is closed')
    } catch (error) {
      application.log(`ends with ${error}`)
      // The final commit may fail.
      const isExcused =
        application.state !== 'running' &&
        this.#environment.operations.isDisturbed(application.name, application.nowMs)
      application.check(isExcused, 'a consumer outlives every fault', (error as Error).stack)
    }
  }

  async #consume(): Promise<void> {
    const { client, random } = this.application
    const consumer = this.#consumer
    const options = { autoOffsetReset: 'earliest', signal: this.#stopping.signal } as const
    switch (this.#style) {
      case 'subscribe':
        for await (const record of consumer.subscribe(inputTopic, options)) {
          await this.#handle(record.partition, record)
          if (this.#commitsManually && random.chance(0.1)) await this.#commit(record.commit)
        }
        return
      case 'batches':
        for await (const batch of consumer.batches(inputTopic, options)) {
          const tenure = this.#owned.get(batch.partition)
          this.#checkDelivery(batch.partition)
          // `maxPollIntervalMs` applies to the whole batch.
          const longestMs = 1.5 * this.#environment.options.handlerMs * batch.records.length
          if (longestMs >= timeouts.maxPollMs) this.application.disturb(longestMs)
          for (const record of batch.records) {
            if (this.#isRevoked(tenure)) break
            await this.#handle(batch.partition, record, tenure)
            batch.processed(record.offset + 1n)
          }
        }
        return
      case 'process':
        return consumer.process(
          inputTopic,
          (record) => this.#handle(record.partition, record, undefined, true),
          {
            ...options,
            concurrency: this.#concurrency,
            orderBy: this.#order === 'key' ? 'key' : 'partition',
            attempts: 2,
          },
        )
      case 'transform': {
        const producer = client.producer({
          transactionalId: this.instanceId,
          transactionTimeoutMs: timeouts.transactionMs,
        })
        return consumer.transform(inputTopic, { ...options, producer }, async (batch, output) => {
          const { partition } = batch
          const tenure = this.#owned.get(partition)
          this.#checkDelivery(partition)
          for (const record of batch.records) {
            await this.#handle(partition, record, tenure)
            output.send({ topic: outputTopic, partition, value: record.value }).catch(() => {})
          }
        })
      }
    }
  }

  #isRevoked(tenure: Tenure | undefined): boolean {
    return tenure === undefined || tenure.end !== undefined
  }

  #checkDelivery(partition: number): void {
    const { application } = this
    const isClosed = application.state === 'closed' || this.#isConsumerClosed
    application.check(!isClosed, 'no handler starts after close')
    application.check(this.#owned.has(partition), 'no handler starts without ownership', partition)
  }

  /** `batchTenure` is the ownership under which the batch of the record was delivered. */
  async #handle(
    partition: number,
    { offset, key, value }: BatchRecord,
    batchTenure?: Tenure,
    mayFail = false,
  ): Promise<void> {
    const { application } = this
    const { random, clock } = application
    if (batchTenure === undefined) this.#checkDelivery(partition)
    const { handlings = [] } = batchTenure ?? this.#owned.get(partition) ?? {}
    const isRetry = handlings.some((earlier) => earlier.offset === offset)
    const startMs = application.nowMs
    const handling: Handling = { offset, key: String(key), value: String(value), startMs }
    handlings.push(handling)
    this.#runningHandlers++
    application.check(this.#runningHandlers <= this.#concurrency, 'concurrency is limited')
    const { handlerMs } = this.#environment.options
    if (this.#stuckHandler === 'next') {
      // `transform` gives up on a second one in a row.
      this.#stuckHandler = this.#style === 'transform' ? 'done' : 'none'
      application.log(`is stuck at offset ${offset} of partition ${partition}`)
      application.disturb(stuckMs)
      await clock.sleep(stuckMs)
    } else if (handlerMs > 0) await clock.sleep(handlerMs / 2 + random.below(handlerMs))
    this.#runningHandlers--
    handling.endMs = application.nowMs
    handling.hasFailed = mayFail && !isRetry && random.chance(0.05)
    if (handling.hasFailed) throw new HandlerFailure(`offset ${offset}`)
  }

  #onAssigned(partitions: readonly AssignedPartition[]): void {
    const { application } = this
    application.log(`is assigned ${partitions.map((at) => `${at.partition}@${at.offset}`)}`)
    for (const { partition, offset: startOffset } of partitions) {
      application.check(!this.#owned.has(partition), 'a partition is assigned once', partition)
      const { name: member, nowMs: startMs } = application
      const tenure = { member, partition, order: this.#order, startOffset, startMs, handlings: [] }
      this.#owned.set(partition, tenure)
      this.#environment.operations.tenures.push(tenure)
    }
  }

  #release(
    partitions: readonly Pick<TopicPartition, 'partition'>[],
    kind: NonNullable<Tenure['end']>['kind'],
  ): void {
    this.application.log(`${kind} ${partitions.map(({ partition }) => partition)}`)
    for (const { partition } of partitions) {
      const tenure = this.#owned.get(partition)
      if (tenure !== undefined) tenure.end = { kind, atMs: this.application.nowMs }
      this.#owned.delete(partition)
    }
  }

  async #commitPeriodically(): Promise<void> {
    const { application } = this
    while (application.state === 'running') {
      if (this.#owned.size > 0) await this.#commit(() => this.#consumer.commit())
      await application.clock.sleep(commitIntervalMs)
    }
  }

  async #commit(commit: () => Promise<void>): Promise<void> {
    await this.application.call('commit', callLimitMs, commit).catch(() => {})
  }
}
