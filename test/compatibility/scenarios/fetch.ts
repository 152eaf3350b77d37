/** Fetch scenarios: bounds, sessions, epochs and long polls. */
import { zeroTopicId } from '@naru/model'
import { apis, type RequestOf } from '@naru/protocol'
import { type BrokerDriver, requireResponse, type Scenarios } from '../../support/broker-driver.ts'
import { batch, type FetchEntry, fetch } from '../../support/requests.ts'
import type { NormalizeOptions } from '../../support/response-normalizer.ts'

type Fields = Partial<RequestOf<typeof apis.fetch>>

const unknownId = 'AAAAAAAAAAAAAAAAAAAAEA'
const ordered = { isOrdered: true }
/** Longer than the client timeout, so any response proves that the fetch completed early. */
const waitMs = 100_000

/** Returns a function that sends Fetch. Version 12 is the last that uses topic names. */
function fetcher(target: BrokerDriver, version = 12) {
  return (reads: readonly FetchEntry[], fields: Fields = {}) =>
    target.request(apis.fetch, version, fetch(reads, fields), ordered)
}

/** A topic with three batches of two records in each partition. */
async function createFilledTopic(
  target: BrokerDriver,
  topic: string,
  partitions = 1,
): Promise<string> {
  const topicId = await target.createTopic(topic, { numPartitions: partitions })
  for (let partition = 0; partition < partitions; partition++) {
    for (const values of [
      ['a', 'b'],
      ['c', 'd'],
      ['e', 'f'],
    ]) {
      await target.write(topic, batch(values), partition)
    }
  }
  return topicId
}

/** Opens a fetch session. `next` sends incremental requests with its session id. */
async function openSession(
  target: BrokerDriver,
  version: number,
  first: readonly FetchEntry[],
  fields: Fields = {},
) {
  const opened = requireResponse(
    await target.client.request(
      apis.fetch,
      version,
      fetch(first, { sessionId: 0, sessionEpoch: 0, ...fields }),
    ),
  )
  const { sessionId } = opened
  const next = (
    sessionEpoch: number,
    reads: readonly FetchEntry[],
    overrides: Fields = {},
    options: NormalizeOptions = ordered,
  ) =>
    target.request(
      apis.fetch,
      version,
      fetch(reads, { sessionId, sessionEpoch, ...fields, ...overrides }),
      options,
    )
  return { opened: target.normalize(opened, ordered), sessionId, next }
}

export const fetchScenarios: Scenarios = {
  'Fetch: every version': async (target) => {
    const topicId = await createFilledTopic(target, 'f.versions')
    const versions = Array.from({ length: 15 }, (_, index) => index + 4)
    const responses = await target.requestAtVersions(
      apis.fetch,
      fetch([{ topic: 'f.versions', topicId, fetchOffset: 2n }]),
      { versions, ...ordered },
    )
    const committed = await target.requestAtVersions(
      apis.fetch,
      fetch([{ topic: 'f.versions', topicId, fetchOffset: 2n }], { isolationLevel: 1 }),
      { versions: [4, 11, 18], ...ordered },
    )
    return { ...responses, committed }
  },

  'Fetch: offsets': async (target) => {
    await createFilledTopic(target, 'f.offsets')
    await target.createTopic('f.empty')
    const fetchAt = (fetchOffset: bigint, topic = 'f.offsets') =>
      fetcher(target)([{ topic, fetchOffset }])
    return {
      'the middle of a batch': await fetchAt(3n),
      'the end': await fetchAt(6n),
      'beyond the end': await fetchAt(7n),
      negative: await fetchAt(-1n),
      'minus two': await fetchAt(-2n),
      'an empty log': await fetchAt(0n, 'f.empty'),
      'beyond an empty log': await fetchAt(1n, 'f.empty'),
      'beyond the end, read_committed': await fetcher(target)(
        [{ topic: 'f.offsets', fetchOffset: 7n }],
        { isolationLevel: 1 },
      ),
    }
  },

  'Fetch: unknown partitions, topics and ids': async (target) => {
    const topicId = await createFilledTopic(target, 'f.known')
    const byId = fetcher(target, 13)
    return {
      'a topic': await target.requestAtVersions(apis.fetch, fetch([{ topic: 'f.none' }]), {
        versions: [4, 7, 12],
      }),
      'an invalid topic': await fetcher(target)([{ topic: 'not good' }]),
      'a partition': await fetcher(target)([{ topic: 'f.known', partition: 3 }]),
      'a negative partition': await fetcher(target)([{ topic: 'f.known', partition: -1 }]),
      'an id': await byId([{ topicId: unknownId }]),
      'no id': await byId([{ topicId: zeroTopicId }]),
      'a partition of an id': await byId([{ topicId, partition: 3 }]),
      'known and unknown': await target.request(
        apis.fetch,
        13,
        fetch([{ topicId: unknownId }, { topicId }]),
      ),
      nothing: await fetcher(target)([], { maxWaitMs: waitMs }),
      'a partition twice': await fetcher(target)([
        { topic: 'f.known', fetchOffset: 2n },
        { topic: 'f.known', fetchOffset: 4n },
      ]),
    }
  },

  'Fetch: size limits': async (target) => {
    await createFilledTopic(target, 'f.bytes', 2)
    const both = (partitionMaxBytes: number) => [
      { topic: 'f.bytes', partition: 0, partitionMaxBytes },
      { topic: 'f.bytes', partition: 1, partitionMaxBytes },
    ]
    const size = batch(['a', 'b']).length
    return {
      'maxBytes 0': await fetcher(target)(both(1_000), { maxBytes: 0 }),
      'maxBytes 1': await fetcher(target)(both(1_000), { maxBytes: 1 }),
      'partitionMaxBytes 0': await fetcher(target)(both(0)),
      'partitionMaxBytes 1': await fetcher(target)(both(1)),
      'partitionMaxBytes of one batch': await fetcher(target)(both(size)),
      'maxBytes of three batches': await fetcher(target)(both(3 * size), { maxBytes: 3 * size }),
      'maxBytes of four batches': await fetcher(target)(both(3 * size), { maxBytes: 4 * size }),
      'the first partition at its end': await fetcher(target)(
        [
          { topic: 'f.bytes', partition: 0, fetchOffset: 6n },
          { topic: 'f.bytes', partition: 1, partitionMaxBytes: 1 },
        ],
        { maxBytes: 1 },
      ),
    }
  },

  'Fetch: long polls': async (target) => {
    await createFilledTopic(target, 'f.poll')
    const end = { topic: 'f.poll', fetchOffset: 6n }
    const longPoll = { maxWaitMs: waitMs, minBytes: 1 }
    await using poller = target.connect()
    await poller.send(apis.fetch, 12, fetch([end], longPoll))
    await target.write('f.poll', batch(['g', 'h']))
    const woken = target.normalize(await poller.receive(apis.fetch, 12), ordered)
    return {
      woken,
      'maxWaitMs expires': await fetcher(target)([{ ...end, fetchOffset: 8n }], { maxWaitMs: 50 }),
      'minBytes 0': await fetcher(target)([{ ...end, fetchOffset: 8n }], {
        maxWaitMs: waitMs,
        minBytes: 0,
      }),
      'an error does not wait': await fetcher(target)([{ ...end, fetchOffset: 99n }], longPoll),
      'an unknown topic does not wait': await fetcher(target)([{ topic: 'f.none' }], longPoll),
      'minBytes above maxBytes': await fetcher(target)([{ ...end, fetchOffset: 0n }], {
        maxWaitMs: waitMs,
        minBytes: 1_000_000,
        maxBytes: 100,
      }),
    }
  },

  'Fetch: leader epochs': async (target) => {
    const topicId = await createFilledTopic(target, 'f.epochs')
    const fetchAt = (fields: FetchEntry, version = 12) =>
      fetcher(target, version)([{ topic: 'f.epochs', topicId, ...fields }])
    return {
      current: await fetchAt({ currentLeaderEpoch: 0 }),
      newer: await fetchAt({ currentLeaderEpoch: 5 }),
      older: await fetchAt({ currentLeaderEpoch: -2 }),
      'older in version 16': await fetchAt({ currentLeaderEpoch: -2 }, 16),
      'newer in version 16': await fetchAt({ currentLeaderEpoch: 5 }, 16),
      'last fetched': await fetchAt({ lastFetchedEpoch: 0, fetchOffset: 2n }),
      'last fetched beyond the end': await fetchAt({ lastFetchedEpoch: 0, fetchOffset: 9n }),
      'last fetched in a future epoch': await fetchAt({ lastFetchedEpoch: 4, fetchOffset: 2n }),
      'last fetched below the start': await fetchAt({ lastFetchedEpoch: 0, fetchOffset: -5n }),
    }
  },

  'Fetch: incremental session': async (target) => {
    const topicId = await createFilledTopic(target, 'f.session', 2)
    const names = [0, 1].map((partition) => ({ topic: 'f.session', topicId, partition }))
    const responses: { [label: string]: unknown } = {}
    for (const version of [7, 12, 13, 18]) {
      const [first, second] = names as [FetchEntry, FetchEntry]
      const { opened, next } = await openSession(target, version, names)
      const removed = [{ topic: 'f.session', topicId, partitions: [1] }]
      responses[`version ${version}`] = {
        opened,
        'unchanged request': await next(1, []),
        'at the end': await next(
          2,
          names.map((entry) => ({ ...entry, fetchOffset: 6n })),
        ),
        'nothing new': await next(3, []),
        'a partition rewinds': await next(4, [{ ...second, fetchOffset: 4n }]),
        'a partition is removed': await next(5, [], { forgottenTopicsData: removed }),
        'the partition is re-added': await next(6, [{ ...second, fetchOffset: 4n }]),
        'an unknown partition': await next(7, [{ ...first, partition: 9 }]),
        'still unknown': await next(8, [], {}, { unordered: 'partitions' }),
      }
    }
    return responses
  },

  'Fetch: session errors and closing': async (target) => {
    const topicId = await createFilledTopic(target, 'f.ends')
    const one = [{ topic: 'f.ends', topicId, fetchOffset: 4n }]
    const removed = [{ topic: 'f.ends', topicId, partitions: [0] }]
    const send = (version: number, sessionId: number, sessionEpoch: number) =>
      target.request(apis.fetch, version, fetch(one, { sessionId, sessionEpoch }), ordered)
    const { sessionId, next } = await openSession(target, 12, one)
    const responses = {
      'an unknown id': await send(12, 123_456, 1),
      'an epoch without an id': await send(12, 0, 1),
      'a wrong epoch': await next(7, []),
      'the right epoch after a wrong one': await next(1, []),
      'an old epoch': await next(1, []),
      'with topic ids': await send(13, sessionId, 2),
      'with topic ids and a wrong epoch': await send(13, sessionId, 9),
      'the final epoch': await send(12, sessionId, -1),
      'after closing': await send(12, sessionId, 2),
      'closing an unknown session': await send(12, 99, -1),
    }
    const replaced = await openSession(target, 12, one)
    const emptied = await openSession(target, 12, one)
    const empty = await openSession(target, 12, [])
    return {
      ...responses,
      'a new session replaces the old one': await send(12, replaced.sessionId, 0),
      'the replaced session': await replaced.next(1, []),
      'all partitions are removed': await emptied.next(1, [], { forgottenTopicsData: removed }),
      'after removing all partitions': await emptied.next(2, one),
      'an empty session': empty.opened,
      'adding to an empty session': await empty.next(1, one),
    }
  },

  'Fetch: a session rotates through its partitions': async (target) => {
    const topicId = await createFilledTopic(target, 'f.turns', 3)
    const all = [0, 1, 2].map((partition) => ({ topic: 'f.turns', topicId, partition }))
    const { opened, next } = await openSession(target, 13, all, { maxBytes: 1 })
    const responses: { [label: string]: unknown } = { opened }
    for (let epoch = 1; epoch < 6; epoch++) responses[`round ${epoch}`] = await next(epoch, [])
    return responses
  },

  'Fetch: a session with unknown topic ids': async (target) => {
    const topicId = await createFilledTopic(target, 'f.ids')
    const ids = target.normalize([{ topicId }, { topicId: unknownId }])
    const { sessionId, next } = await openSession(target, 13, [{ topicId: unknownId }, { topicId }])
    return {
      ids,
      hasSession: sessionId !== 0,
      again: await next(1, [], {}, { isOrdered: false }),
    }
  },
}
