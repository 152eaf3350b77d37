import { SeededRandom } from '@naru/fakes'
import { encodeBatch } from '@naru/records'
import { describe, expect, test } from 'vitest'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { DeliveryOracle } from './delivery-oracle.ts'
import { JobLog } from './job-log.ts'
import { randomShareOptions, randomTopicOptions } from './share-options.ts'

/** Two records with one key. The first has been seen in one of its two attempts only. */
function createOracle({ hasDeadLetterQueue = false } = {}) {
  const record = { key: Buffer.from('k'), value: null, headers: [], timestamp: 0n }
  const batches = [{ bytes: encodeBatch([record, record]), prefixHash: 2 }]
  const committed = { batches, revoked: new Map(), deletedBefore: 0n, uncleanEpoch: -1 }
  const cluster = {
    clock: { monotonic: () => 0, now: () => 0 },
    options: { skewMs: 0 },
    compactedOffsets: new Map(),
    invariants: { committedOf: () => committed },
  } as unknown as ReplicationCluster
  const name = { topic: fixedTopic.name, topicId: fixedTopic.topicId, partition: 0 }
  const random = new SeededRandom(1)
  const topic = randomTopicOptions(random, { hasUncleanElections: false, hasBursts: false })
  const options = {
    ...randomShareOptions(random, topic, { index: 1, maxRoundTripMs: 0 }),
    offsetReset: 'earliest',
    deliveryCountLimit: 2,
    isOrderedByKey: true,
    hasDeadLetterQueue,
  }
  const context = { cluster, options, coverage: new Set<string>() }
  const oracle = new DeliveryOracle(context, new JobLog(cluster, name))
  const deliver = (offset: bigint, deliveryCount: number) =>
    oracle.onDelivered(
      { sentMs: 0, leaderEpoch: undefined },
      { offset, deliveryCount, record: oracle.log.jobs.get(offset)?.record },
    )
  deliver(0n, 1)
  return { oracle, deliver }
}

type Fixture = ReturnType<typeof createOracle>

describe.each([
  ['every record is accepted or dead-lettered', (it: Fixture) => it.oracle.onStartOffset(1n, 0)],
  ['a record waits for the earlier ones with its key', (it: Fixture) => it.deliver(1n, 1)],
])('%s', (invariant, passRecord) => {
  const fetch = {}

  function passDuringFetch(options?: { hasDeadLetterQueue: boolean }): Fixture {
    const fixture = createOracle(options)
    fixture.oracle.attempts.onFetching(fetch)
    passRecord(fixture)
    return fixture
  }

  test('holds if a pending fetch delivers the missing attempt', () => {
    const { oracle, deliver } = passDuringFetch()
    deliver(0n, 2)
    expect(() => oracle.attempts.onFetchEnded(fetch, { isLost: false })).not.toThrow()
  })

  test('holds if a pending fetch is lost', () => {
    const { oracle } = passDuringFetch()
    expect(() => oracle.attempts.onFetchEnded(fetch, { isLost: true })).not.toThrow()
  })

  test('fails once the pending fetch returns without the record, despite a later fetch', () => {
    const { oracle } = passDuringFetch()
    oracle.attempts.onFetching({})
    expect(() => oracle.attempts.onFetchEnded(fetch, { isLost: false })).toThrow(invariant)
  })

  test('fails at once if no fetch is pending', () => {
    expect(() => passRecord(createOracle())).toThrow(invariant)
  })

  test('fails at once if a dead letter is missing', () => {
    expect(() => passDuringFetch({ hasDeadLetterQueue: true })).toThrow(invariant)
  })
})
