import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { brokerError } from '../errors.ts'
import { FakeBrokers } from '../testing/fake-brokers.ts'
import { type BulkOptions, Dispatcher, type Result, resultsOf } from './dispatcher.ts'

const moved = brokerError(kafkaErrors.NOT_LEADER_OR_FOLLOWER, 'read')
const denied = brokerError(kafkaErrors.TOPIC_AUTHORIZATION_FAILED, 'read')

/** The digit of an item is its node, and node 3 is unreachable. */
function route(
  items: readonly string[],
  send: (items: readonly string[]) => Promise<Result<string>[]>,
  options: BulkOptions = {},
  cluster = new FakeBrokers(),
) {
  const locate = async (pending: readonly string[]) => pending.map((item) => Number(item[1]))
  const dispatcher = new Dispatcher(cluster, options)
  return cluster.time.drive(dispatcher.route(items, locate, (_, local) => send(local)))
}

it('sends one request per broker, and repeats only the items with retriable errors', async () => {
  const errors = new Map(Object.entries({ b2: moved, c1: denied }))
  const requests: string[] = []
  const results = await route(['a1', 'b2', 'c1', 'd2'], async (items) => {
    const isFirstAttempt = requests.push(items.join()) <= 2
    return items.map((item) => (isFirstAttempt && errors.get(item)) || item)
  })
  expect(results).toEqual(['a1', 'b2', denied, 'd2'])
  expect(requests).toEqual(['a1,c1', 'b2,d2', 'b2'])
})

it('fails only the items of an unreachable broker, after its retry timeout', async () => {
  const cluster = new FakeBrokers()
  const startMs = cluster.time.monotonic()
  const results = await route(
    ['a3', 'b1'],
    async (items) => [...items],
    { retryTimeoutMs: 100 },
    cluster,
  )
  expect(results).toMatchObject([{ code: 'NARU_UNREACHABLE' }, 'b1'])
  expect(cluster.time.monotonic() - startMs).toBeLessThan(1000)
})

it('keeps the results of the other brokers when it abandons a silent one', async () => {
  const cluster = new FakeBrokers()
  const timeout = new AbortController()
  const reason = new Error('Too slow')
  cluster.time.setTimer(100, () => timeout.abort(reason))
  const send = async (items: readonly string[]) =>
    items[0] === 'a1' ? new Promise<never>(() => {}) : [...items]
  expect(await route(['a1', 'b2'], send, { signal: timeout.signal }, cluster)).toEqual([
    reason,
    'b2',
  ])
})

it('matches the entries of a response by key, and fails an item that it lacks', () => {
  expect(resultsOf(['a', 'b', 'c'], ['c', 'a'], String, String)).toEqual([
    'a',
    expect.any(Error),
    'c',
  ])
})
