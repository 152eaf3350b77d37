// Runs against a real listener whose Produce responses are released by the test.
import { type Address, MemoryPool, silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import {
  Dispatcher,
  defineHandler,
  type Handler,
  type HandlerResult,
  Listener,
} from '@naru/network'
import { RequestPipeline } from '@naru/pipeline'
import { systemClock, tcpTransport } from '@naru/platform'
import { apis, type ResponseOf } from '@naru/protocol'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { Connection } from './connection.ts'

const toRoute = (handler: Handler) => ({ ...handler, actions: () => [], deny: () => ({}) })

type ProduceResponse = ResponseOf<typeof apis.produce>

const produceResponse: ProduceResponse = { responses: [], throttleTimeMs: 0, nodeEndpoints: [] }
const supportedApis = [apis.apiVersions, apis.produce].map(({ key, minVersion, maxVersion }) => {
  return { apiKey: key, minVersion, maxVersion }
})
const versions: ResponseOf<typeof apis.apiVersions> = {
  errorCode: 0,
  apiKeys: supportedApis,
  throttleTimeMs: 0,
  zkMigrationReady: false,
  supportedFeatures: [],
  finalizedFeaturesEpoch: -1n,
  finalizedFeatures: [],
}

let listener: Listener
let connection: Connection
let clock: SimulatedClock
/** Pending Produce requests, keyed by their `timeoutMs`. */
let pending: Map<number, (response: HandlerResult<ProduceResponse>) => void>
/** Applies to every response from now on. */
let throttleTimeMs: number

beforeEach(async () => {
  pending = new Map()
  throttleTimeMs = 0
  const handlers = [
    defineHandler(apis.apiVersions, () => versions),
    defineHandler(
      apis.produce,
      ({ timeoutMs }) => new Promise((resolve) => pending.set(timeoutMs, resolve)),
      { isPipelined: true },
    ),
  ] as unknown as Handler[]
  const sizes = { maxRequestBytes: 10_000, maxInFlightBytes: 10_000 }
  listener = new Listener({
    memory: new MemoryPool(256 << 20, systemClock),
    name: 'L',
    transport: tcpTransport,
    clock: systemClock,
    logger: silentLogger,
    address: { host: '127.0.0.1', port: 0 },
    dispatcher: new Dispatcher({
      routes: handlers.map(toRoute),
      pipeline: new RequestPipeline({
        interceptors: [
          (_, exchange) => void exchange.onComplete(() => exchange.throttle(throttleTimeMs)),
        ],
      }),
      logger: silentLogger,
    }),
    limits: { idleMs: 60_000, ...sizes },
  })
  const address: Address = await listener.start()
  clock = new SimulatedClock()
  const options = { transport: tcpTransport, clock, clientId: 'test', requestTimeoutMs: 1_000 }
  connection = await Connection.open(address, options, new AbortController().signal)
})

afterEach(async () => {
  connection.close()
  await listener.stop()
})

const write = (timeoutMs: number) => {
  const request = { transactionalId: null, acks: -1, timeoutMs, topicData: [] }
  return connection.request(apis.produce, request, { isUnordered: true })
}

async function respond(timeoutMs: number): Promise<void> {
  while (!pending.has(timeoutMs)) await new Promise(setImmediate)
  pending.get(timeoutMs)?.(produceResponse)
}

it('a stalled write neither blocks other writes nor closes the connection on timeout', async () => {
  const stuck = write(1)
  const other = write(2)
  await respond(2)
  expect(await other).toEqual(produceResponse)

  const timedOut = expect(stuck).rejects.toMatchObject({ code: 'NARU_TIMEOUT', outcome: 'unknown' })
  await clock.drive(clock.sleep(1_001))
  await timedOut
  const next = write(3)
  await respond(3)
  expect(await next).toEqual(produceResponse)
})

it('closes the connection when the broker responds to no request in time', async () => {
  const first = expect(write(1)).rejects.toMatchObject({ code: 'NARU_TIMEOUT' })
  const second = expect(write(2)).rejects.toMatchObject({ code: 'NARU_TIMEOUT' })
  await clock.drive(clock.sleep(1_001))
  await Promise.all([first, second])
  expect(connection.isOpen).toBe(false)
})

describe('when the broker starts to throttle, a request in flight', () => {
  /** Sends two writes. The one at `index` gets a response that throttles the connection for 5 s. */
  async function throttleWith(index: 0 | 1): Promise<{ other: Promise<ProduceResponse> }> {
    const writes = [write(0), write(1)] as const
    while (pending.size < 2) await new Promise(setImmediate)
    throttleTimeMs = 5_000
    await respond(index)
    expect(await writes[index]).toMatchObject({ throttleTimeMs })
    return { other: writes[index === 0 ? 1 : 0] }
  }

  it('has its whole timeout after the throttle time', async () => {
    const { other } = await throttleWith(0)
    await clock.drive(clock.sleep(5_999))
    await respond(1)
    expect(await other).toMatchObject({ responses: [] })
  })

  it('times out if the broker stays silent after the throttle time', async () => {
    const { other } = await throttleWith(0)
    const timedOut = expect(other).rejects.toMatchObject({ code: 'NARU_TIMEOUT' })
    await clock.drive(clock.sleep(6_001))
    await timedOut
    expect(connection.isOpen).toBe(false)
  })

  it('keeps its deadline if the broker has already responded to a later one', async () => {
    const { other } = await throttleWith(1)
    const timedOut = expect(other).rejects.toMatchObject({ code: 'NARU_TIMEOUT' })
    await clock.drive(clock.sleep(1_001))
    await timedOut
    expect(connection.isOpen).toBe(true)
  })
})
