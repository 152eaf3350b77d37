/**
 * The contract of decision 0023 as one table: a reader at its defaults gets every committed record
 * from its start position on, or reports which offsets it has missed and why.
 */
import { connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { TestCluster } from '../support/test-cluster.ts'
import type { Environment, ReaderKind } from './reader.ts'
import { Situation } from './situation.ts'

const settings = { 'log.cleaner.backoff.ms': '500', 'log.retention.check.interval.ms': '500' }

/** The situations that affect only one topic. */
const situations: Record<string, (situation: Situation) => Promise<void>> = {
  async 'starts at its default position'(situation) {
    await situation.createTopic()
    await situation.write(['old'])
    await situation.open()
    await situation.write(['new'])
    await situation.expectRead(situation.kind.start === 'earliest' ? ['old', 'new'] : ['new'])
  },

  async 'reads a late topic from its beginning, or rejects it'(situation) {
    if (situation.kind.missingTopic === 'rejects')
      return await expect(situation.open()).rejects.toThrow(situation.topic)
    await situation.open()
    await situation.createTopic()
    await situation.write(['a', 'b'])
    await situation.expectRead(['a', 'b'])
  },

  async 'reads a partition that is added while it runs'(situation) {
    await situation.begin()
    await situation.admin.createPartitions(situation.topic, 2)
    await situation.write(['a', 'b'], { partition: 1 })
    await situation.expectRead(['first', 'a', 'b'])
  },

  async 'reads a partition that is added while it is stopped'(situation) {
    await situation.begin()
    await situation.stop()
    await situation.admin.createPartitions(situation.topic, 2)
    await situation.write(['a', 'b'], { partition: 1 })
    await situation.open()
    await situation.expectRead(['a', 'b'])
  },

  async 'reports the records that retention has deleted'(situation) {
    const { admin, topic } = situation
    await situation.begin()
    await situation.stop()
    await situation.write(['expired1', 'expired2'])
    await admin.alterTopicConfigs(topic, { 'retention.ms': '1' })
    await until('all records expire', async () => (await situation.storedOffsets()).length === 0)
    await admin.alterTopicConfigs(topic, { 'retention.ms': undefined })
    await situation.write(['a', 'b'])
    await situation.open()
    await situation.expectGap([], { kind: 'deleted', offset: 1n, nextOffset: 3n }, ['a', 'b'])
  },

  async 'reports nothing about compacted records'(situation) {
    const { admin, topic } = situation
    await situation.begin({ 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' })
    await situation.stop()
    await situation.write(['replaced1', 'replaced2', 'kept'], { key: 'first' })
    await admin.alterTopicConfigs(topic, { 'max.compaction.lag.ms': '1' })
    await until('the log is compacted', async () => (await situation.storedOffsets()).length === 1)
    await situation.write(['a'])
    await situation.open()
    await situation.expectRead(['kept', 'a'])
  },

  async 'hides aborted records, and waits for an open transaction'(situation) {
    await situation.begin()
    await situation.stop()
    await (await situation.transact('aborted')).abort()
    await situation.write(['a'])
    const withdrawn = await situation.transact('withdrawn')
    const committed = await situation.transact('committed')
    await situation.write(['b'])
    await situation.open()
    await situation.expectRead(['a'])
    await withdrawn.abort()
    await committed.commit()
    await situation.expectRead(['a', 'committed', 'b'])
  },

  async 'reports nothing about a deleted transaction marker'(situation) {
    await situation.begin()
    await (await situation.transact('committed')).commit()
    await situation.expectRead(['first', 'committed'])
    await situation.stop()
    await situation.admin.deleteRecords(situation.topic, new Map([[0, 3n]]))
    await situation.write(['a'])
    await situation.open()
    await situation.expectRead(['a'])
  },

  async 'reports a recreated topic'(situation) {
    await situation.begin()
    await situation.admin.deleteTopic(situation.topic)
    await situation.createTopic()
    await situation.write(['a', 'b'])
    const gap = { kind: 'recreated', offset: 1n, nextOffset: 0n } as const
    await situation.expectGap(['first'], gap, ['a', 'b'])
  },
}

async function latePattern(situation: Situation): Promise<void> {
  await situation.open({ pattern: `${situation.topic}.*` })
  await situation.createTopic()
  await situation.write(['a', 'b'])
  await situation.expectRead(['a', 'b'])
}

/** Throttles every client, so that some fetches return empty although records are waiting. */
async function quota({ client }: Environment, all: readonly Situation[]): Promise<void> {
  const everyone = { clientId: null }
  const ids = Array.from({ length: 8 }, (_, index) => `large${index}`)
  await client.admin.quotas.alter(everyone, { consumer_byte_rate: 100_000 })
  try {
    for (const situation of all) await situation.write(ids, { padding: 150_000 })
    for (const situation of all) await situation.expectRead(['first', ...ids])
  } finally {
    await client.admin.quotas.alter(everyone, { consumer_byte_rate: null })
  }
}

/** Moves the topics to two new brokers, and elects the one that lacks the last record. */
async function uncleanElection(cluster: TestCluster, all: readonly Situation[]): Promise<void> {
  const [leader, follower] = [await cluster.add(2), await cluster.add(3)]
  const awaitIsr = async (...ids: number[]) => {
    for (const { admin, topic } of all)
      await until(`the ISR of ${topic} is ${ids}`, async () => {
        const [partition] = (await admin.findTopic(topic))?.partitions ?? []
        return String(partition?.isr.toSorted()) === String(ids)
      })
  }
  await cluster.startAll()
  for (const { admin, topic } of all) {
    const configs = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
    await admin.alterTopicConfigs(topic, configs)
    await admin.partitions.reassign({ topic, partition: 0 }, [2, 3])
  }
  await awaitIsr(2, 3)
  await follower.stop()
  await awaitIsr(2)
  for (const situation of all) await situation.write(['lost'])
  for (const situation of all) await situation.expectRead(['first', 'lost'])
  await leader.kill()
  await follower.start()
  await awaitIsr(3)
  for (const situation of all) await situation.write(['a', 'b'])
  const gap = { kind: 'truncated', offset: 2n, nextOffset: 1n } as const
  for (const situation of all) await situation.expectGap(['first', 'lost'], gap, ['a', 'b'])
}

async function until(description: string, check: () => Promise<boolean>): Promise<void> {
  await eventually(description, async () => (await check()) || undefined)
}

/** Runs the table against each kind of reader, on a cluster of the calling file. */
export function describeReaders(
  kinds: readonly ReaderKind[],
  { concurrent = true } = {},
): () => Environment {
  let cluster: TestCluster
  let environment: Environment

  beforeAll(async () => {
    cluster = await TestCluster.prepare({ size: 1, settings })
    const [grpc = ''] = await cluster.enableGrpc()
    await cluster.startAll()
    environment = { bootstrap: cluster.bootstrap, grpc, client: await connect(cluster.bootstrap) }
  })

  afterAll(async () => {
    await environment?.client.close()
    await cluster?.[Symbol.asyncDispose]()
  })

  describe.each(kinds)('$name', { concurrent }, (kind) => {
    const rows = Object.entries(situations)
    if (kind.hasPatterns) rows.push(['reads a late topic of a pattern', latePattern])
    it.each(rows)('%s', async (_, run) => {
      await using situation = new Situation(environment, kind)
      await run(situation)
    })
  })

  async function withAllReaders(run: (all: Situation[]) => Promise<void>): Promise<void> {
    await using stack = new AsyncDisposableStack()
    const all = kinds.map((kind) => stack.use(new Situation(environment, kind)))
    for (const situation of all) await situation.begin()
    await run(all)
  }

  it('every reader waits out a quota', () => withAllReaders((all) => quota(environment, all)))

  // Last, because it leaves a broker down.
  it('every reader reports an unclean election', () =>
    withAllReaders((all) => uncleanElection(cluster, all)))

  return () => environment
}
