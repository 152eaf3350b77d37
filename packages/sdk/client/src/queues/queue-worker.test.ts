import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { configSources } from '@naru/model'
import type { Api, apis, RequestOf } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import { beforeEach, expect, it, vi } from 'vitest'
import { Cluster } from '../cluster.ts'
import { resolveOptions } from '../connect.ts'
import type { Connection } from '../connection/connection.ts'
import { NaruError } from '../errors.ts'
import { Queue } from './queue.ts'
import { type QueueHandler, QueueWorker, type WorkerSettings } from './queue-worker.ts'

const lockMs = 3_000
const unreachable = new NaruError('NARU_UNREACHABLE', 'The broker is gone')
const outage = Object.assign(new Error('The registry is down'), { retriable: true })
const typeNames = ['gap', 'accept', 'release', 'reject', 'renew']
const job = encodeBatch([{ key: null, value: Buffer.from('job'), headers: [], timestamp: 0n }], {})

/** Brokers 1 and 2. Broker 1 is the coordinator and the leader, and delivers one record once. */
class ShareBrokers extends Cluster {
  readonly time: SimulatedClock
  readonly acknowledgements: (string | undefined)[] = []
  readonly errors: string[] = []
  readonly down = new Set<number>()
  /** `share.auto.offset.reset` by node id. A change reaches broker 2 only if the test says so. */
  readonly offsetResets = new Map<number, string>()
  /** How long the response with the record takes to reach the worker. */
  deliveryDelayMs = 0
  lockMs = lockMs
  #isDelivered = false

  constructor(clock = new SimulatedClock()) {
    super(resolveOptions([], { clock, random: new SeededRandom(1) }))
    this.time = clock
  }

  override withSignal(): Cluster {
    return this
  }

  override report(task: string, error: unknown): void {
    this.errors.push(`${task}: ${(error as Error).message}`)
  }

  override async coordinatorOf(): Promise<number> {
    return 1
  }

  override async sendToAnyBroker<Q, R>(api: Api<Q, R>, request: Q): Promise<R> {
    return (await this.broker(1)).request(api, request)
  }

  override async broker(nodeId: number): Promise<Connection> {
    const request = async ({ name }: Api<never, unknown>, body: { maxWaitMs?: number }) => {
      await this.time.sleep(1 + (body.maxWaitMs ?? 0))
      if (name === 'ShareFetch' && !this.#isDelivered) await this.time.sleep(this.deliveryDelayMs)
      if (this.down.has(nodeId)) throw unreachable
      return { errorCode: 0, ...this.#responses[name]?.(body as never, nodeId) }
    }
    return {
      request,
      versionOf: () => 2,
      featureLevel: () => 14,
      close() {},
    } as unknown as Connection
  }

  readonly #responses: Record<string, (request: never, nodeId: number) => object> = {
    Metadata: () => ({
      brokers: [1, 2].map((nodeId) => ({ nodeId, host: 'broker', port: nodeId })),
      topics: [
        {
          name: 't',
          topicId: 'id',
          errorCode: 0,
          partitions: [{ partitionIndex: 0, leaderId: 1 }],
        },
      ],
    }),
    DescribeConfigs: (_, nodeId) => {
      const value = this.offsetResets.get(nodeId)
      const configSource = value ? configSources.dynamicGroup : configSources.default
      const config = { name: 'share.auto.offset.reset', value: value ?? 'latest', configSource }
      return { results: [{ errorCode: 0, configs: [config] }] }
    },
    IncrementalAlterConfigs: ({ resources }: RequestOf<typeof apis.incrementalAlterConfigs>) => {
      this.offsetResets.set(1, String(resources[0]?.configs[0]?.value))
      return { responses: [{ errorCode: 0 }] }
    },
    ShareGroupHeartbeat: () => ({
      memberEpoch: 1,
      heartbeatIntervalMs: 5_000,
      assignment: { topicPartitions: [{ topicId: 'id', partitions: [0] }] },
    }),
    ShareFetch: (request) => this.#acknowledgeAndFetch(request),
    ShareAcknowledge: (request) => this.#acknowledgeAndFetch(request),
  }

  #acknowledgeAndFetch({ topics }: RequestOf<typeof apis.shareAcknowledge>) {
    for (const { acknowledgeTypes } of topics[0]?.partitions[0]?.acknowledgementBatches ?? [])
      this.acknowledgements.push(typeNames[Number(acknowledgeTypes[0])])
    const range = { firstOffset: 0n, lastOffset: 0n, deliveryCount: 1 }
    const acquiredRecords = this.#isDelivered ? [] : [range]
    this.#isDelivered = true
    const result = { partitionIndex: 0, errorCode: 0, acknowledgeErrorCode: 0, acquiredRecords }
    const responses = [{ topicId: 'id', partitions: [{ ...result, records: job }] }]
    return { acquisitionLockTimeoutMs: this.lockMs, responses }
  }
}

let brokers: ShareBrokers
const advance = (ms: number) => brokers.time.drive(brokers.time.sleep(ms))
const outcomes = () => brokers.acknowledgements.filter((type) => type !== 'renew')

beforeEach(() => {
  brokers = new ShareBrokers()
})

function work(settings: Partial<WorkerSettings<unknown, unknown>> = {}) {
  const handle = vi.fn<QueueHandler<unknown, unknown>>()
  const all = { groupId: 'g', topics: ['t'], ...settings }
  const worker = new QueueWorker(brokers, all, handle)
  return { worker, handle, done: worker.run() }
}

it.each([
  ['without', undefined],
  ['with', () => {}],
])('a deserializer outage costs no attempt, %s an error hook', async (_, hook) => {
  const deserialize = vi.fn<() => Promise<string>>().mockRejectedValue(outage)
  const { handle } = work({ valueDeserializer: { deserialize }, onDeserializationError: hook })
  await advance(1.5 * brokers.retryTimeoutMs)
  expect(new Set(brokers.acknowledgements)).toEqual(new Set(['renew']))
  const report = expect.stringMatching(/^deserialize: .*The registry is down/)
  expect(brokers.errors).toEqual([report, report])
  deserialize.mockResolvedValue('job')
  await advance(lockMs)
  expect(handle.mock.calls).toMatchObject([[{ value: 'job', deliveryCount: 1 }, {}]])
  expect(outcomes()).toEqual(['accept'])
})

it('a shutdown during a deserializer outage releases the record, and succeeds', async () => {
  const { worker, done } = work({
    valueDeserializer: { deserialize: () => Promise.reject(outage) },
  })
  await advance(lockMs)
  await brokers.time.drive(Promise.all([worker.close(Infinity), done]))
  expect(outcomes()).toEqual(['release'])
})

it.each([
  ['signal', 300_000, undefined],
  ['queue', 300_000, undefined],
  ['client', 300_000, undefined],
  ['signal', 25_000, 30_000],
] as const)('a shutdown by the %s waits for a job of %i ms', async (trigger, jobMs, limitMs) => {
  const queue = new Queue(brokers, 'g', {})
  const stop = new AbortController()
  const options = { signal: stop.signal, shutdownTimeoutMs: limitMs }
  const done = queue.process('t', () => brokers.time.sleep(jobMs), options)
  await advance(1_000)
  if (trigger === 'signal') stop.abort()
  else void (trigger === 'queue' ? queue.close() : brokers.resources.close(brokers.time, {}))
  await brokers.time.drive(done)
  expect(outcomes()).toEqual(['accept'])
})

it('no handler starts for a record whose lock is lost while it is deserialized', async () => {
  const value = Promise.withResolvers<string>()
  const { handle } = work({ valueDeserializer: { deserialize: () => value.promise } })
  await advance(lockMs)
  brokers.down.add(1)
  await advance(lockMs)
  value.resolve('job')
  await advance(1)
  expect(handle).not.toHaveBeenCalled()
  expect(brokers.errors).toContainEqual(expect.stringMatching(/^acknowledge: Lost the lock/))
})

it('no handler starts for a record whose response is read after its lock has expired', async () => {
  brokers.deliveryDelayMs = lockMs
  const { handle } = work()
  await advance(2 * lockMs)
  expect(handle).not.toHaveBeenCalled()
})

it('a lock that has aged is renewed when its handler starts', async () => {
  brokers.lockMs = 30_000
  brokers.deliveryDelayMs = 5_000
  work()
  await advance(7_000)
  expect(brokers.acknowledgements).toEqual(['renew', 'accept'])
})

it("a failed request aborts a handler's signal with its cause, before the lock expires", async () => {
  const { handle } = work()
  handle.mockReturnValue(new Promise(() => {}))
  await advance(lockMs)
  const signal = handle.mock.calls[0]?.[1].signal
  expect(signal?.aborted).toBe(false)
  brokers.down.add(1)
  await advance(lockMs / 2)
  expect(signal?.reason).toMatchObject({ cause: unreachable })
})

it('a worker that sets autoOffsetReset fetches only once every broker has it', async () => {
  brokers.down.add(2)
  const { handle } = work({ autoOffsetReset: 'earliest' })
  await advance(5_000)
  brokers.down.clear()
  await advance(5_000)
  expect([brokers.offsetResets.get(1), handle.mock.calls.length]).toEqual(['earliest', 0])
  brokers.offsetResets.set(2, 'earliest')
  await advance(5_000)
  expect([handle.mock.calls.length, brokers.errors]).toEqual([1, []])
})

it.each(['latest', 'by_duration:PT1H'])("autoOffsetReset keeps a group's %s", async (value) => {
  brokers.offsetResets.set(1, value).set(2, value)
  const { handle } = work({ autoOffsetReset: 'earliest' })
  await advance(5_000)
  expect([brokers.offsetResets.get(1), handle.mock.calls.length]).toEqual([value, 1])
  expect(brokers.errors).toEqual([expect.stringContaining(`share.auto.offset.reset=${value}`)])
})

it("autoOffsetReset sets latest, which is no queue's default", async () => {
  work({ autoOffsetReset: 'latest' })
  await advance(5_000)
  expect(brokers.offsetResets.get(1)).toBe('latest')
})

it('a worker of a configured group starts while a broker is unreachable', async () => {
  brokers.offsetResets.set(1, 'earliest')
  brokers.down.add(2)
  const { handle } = work({ autoOffsetReset: 'earliest' })
  await advance(5_000)
  expect([handle.mock.calls.length, brokers.errors]).toEqual([1, []])
})
