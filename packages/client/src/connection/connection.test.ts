// Against the connections of a broker, whose writes are answered when the test says so.
import { type Address, MemoryPool, silentLogger } from '@naru/base'
import { type Answer, Dispatcher, defineHandler, type Handler, Listener } from '@naru/network'
import { systemClock, tcpTransport } from '@naru/platform'
import { apis, type ResponseOf } from '@naru/protocol'
import { SimulatedClock } from '@naru/simulator'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { Connection } from './connection.ts'

type Written = ResponseOf<typeof apis.produce>

const written: Written = { responses: [], throttleTimeMs: 0, nodeEndpoints: [] }
const offered = [apis.apiVersions, apis.produce].map(({ key, minVersion, maxVersion }) => {
  return { apiKey: key, minVersion, maxVersion }
})
const versions: ResponseOf<typeof apis.apiVersions> = {
  ...{ errorCode: 0, apiKeys: offered, throttleTimeMs: 0, zkMigrationReady: false },
  ...{ supportedFeatures: [], finalizedFeaturesEpoch: -1n, finalizedFeatures: [] },
}

let listener: Listener
let connection: Connection
let clock: SimulatedClock
/** Writes that have no answer yet, by their time-out. */
let waiting: Map<number, (answer: Answer<Written>) => void>

beforeEach(async () => {
  waiting = new Map()
  const handlers = [
    defineHandler(apis.apiVersions, () => versions),
    defineHandler(
      apis.produce,
      ({ timeoutMs }) => new Promise((resolve) => waiting.set(timeoutMs, resolve)),
      { isPipelined: true },
    ),
  ] as unknown as Handler[]
  const sizes = { requestBytesMax: 10_000, inWorkBytesMax: 10_000 }
  listener = new Listener({
    memory: new MemoryPool(256 << 20, systemClock),
    ...{ name: 'L', transport: tcpTransport, clock: systemClock, logger: silentLogger },
    address: { host: '127.0.0.1', port: 0 },
    dispatcher: new Dispatcher({ handlers, logger: silentLogger }),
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

async function answer(timeoutMs: number): Promise<void> {
  while (!waiting.has(timeoutMs)) await new Promise(setImmediate)
  waiting.get(timeoutMs)?.(written)
}

it('a write that waits holds up no other, nor ends the connection when its time is over', async () => {
  const stuck = write(1)
  const other = write(2)
  await answer(2)
  expect(await other).toEqual(written)

  const late = expect(stuck).rejects.toMatchObject({ code: 'NARU_TIMEOUT', outcome: 'unknown' })
  clock.run()
  await late
  const next = write(3)
  await answer(3)
  expect(await next).toEqual(written)
})

it('a broker that answers nothing in time is left', async () => {
  const first = expect(write(1)).rejects.toMatchObject({ code: 'NARU_TIMEOUT' })
  const second = expect(write(2)).rejects.toMatchObject({ code: 'NARU_TIMEOUT' })
  clock.run()
  await Promise.all([first, second])
  expect(connection.isOpen).toBe(false)
})
