import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { DeserializationError, defineTopic, RejectError, RetryError, serdes } from '@naru/client'
import { Cluster, parseAddresses, resolveOptions, ShareConsumer } from '@naru/client/internal'
import { expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { describeOnNaruAndKafka, uniqueName } from '../support/naru-and-kafka.ts'
import { type Job, numbered, QueueFixture } from '../support/queue-fixture.ts'

const gate = () => Promise.withResolvers<void>()

describeOnNaruAndKafka((broker) => {
  const isNaru = async () =>
    (await broker.client.admin.cluster.features()).some(({ feature }) => feature === 'naru.version')

  it('workers share a backlog, and each record is accepted once', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap, { partitions: 4 })
    for (const partition of [0, 1, 2, 3]) await jobs.send(numbered(100, `${partition}-`), partition)
    const workers = [await jobs.work(), await jobs.work(undefined, { concurrency: 3 })]
    await jobs.confirmed(400)
    await Promise.all(workers.map(({ queue }) => queue.close()))
    await Promise.all(workers.map(({ done }) => done))
    expect(new Set(jobs.deliveries).size).toBe(400)
    expect(jobs.deliveries.filter((entry) => entry.endsWith('#1'))).toHaveLength(400)
    expect(jobs.errors).toEqual([])
  })

  it('a worker sets the attempts of its group', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap, { hasDeadLetters: true })
    await jobs.send(['job'])
    await jobs.work(() => Promise.reject(new Error('failed')), { attempts: 2, onError() {} })
    expect(await jobs.deadLetters(1)).toEqual(['job'])
    expect(jobs.deliveries).toEqual(['job#1', 'job#2'])
    expect(jobs.errors).toEqual([])
  })

  it('a worker acquires no more records than it can start', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(numbered(20))
    const blocked = gate()
    await jobs.work(() => blocked.promise, { concurrency: 2 })
    await jobs.until('two handlers', () => jobs.started.length === 2)
    await jobs.work()
    await jobs.confirmed(18)
    blocked.resolve()
    await jobs.confirmed(20)
    expect(jobs.deliveries.toSorted()).toEqual(
      numbered(20)
        .map((n) => `${n}#1`)
        .sort(),
    )
  })

  it('an error releases a record, and a RejectError or the last attempt dead-letters it', async () => {
    const configs = { 'share.delivery.count.limit': '3' }
    const jobs = await QueueFixture.create(broker.bootstrap, { configs })
    await jobs.send(['flaky', 'invalid', 'poison'])
    const failures: unknown[] = []
    await jobs.work(
      ({ value, deliveryCount }) => {
        if (value === 'invalid') throw new RejectError('invalid')
        if (value === 'poison' || deliveryCount === 1) throw new Error('failed')
      },
      { onError: (_, { value }) => failures.push(value) },
    )
    expect((await jobs.deadLetters(2)).sort()).toEqual(['invalid', 'poison'])
    await jobs.confirmed(1)
    expect(jobs.deliveries.toSorted().join()).toBe(
      'flaky#1,flaky#2,invalid#1,poison#1,poison#2,poison#3',
    )
    expect(failures.sort()).toEqual(['flaky', 'invalid', 'poison', 'poison', 'poison'])
  })

  it('a handler keeps its record for longer than the lock lasts', async () => {
    const configs = { 'share.record.lock.duration.ms': '3000', 'share.delivery.count.limit': '10' }
    const jobs = await QueueFixture.create(broker.bootstrap, { configs })
    await jobs.send(['slow'])
    // A long pause of the machine can cost an attempt. Without renewals, none would be confirmed.
    await jobs.work((_, { signal }) => {
      const endMs = performance.now() + 4_000
      return jobs.until('the end of the job', () => signal.aborted || performance.now() > endMs)
    })
    await jobs.confirmed(1)
    const accepted = jobs.events.find(({ type }) => type === 'acknowledge')
    expect(accepted).toMatchObject({ outcome: 'accept', deliveryCount: jobs.started.length })
  })

  it('the event loop runs between handlers that block it', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(numbered(4))
    const steps: string[] = []
    await jobs.work(
      () => {
        steps.push('job')
        setImmediate(() => steps.push('loop'))
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30)
      },
      { concurrency: 4 },
    )
    await jobs.confirmed(4)
    expect(steps.join()).not.toContain('job,job')
  })

  it('a lost lock aborts the signal, and the failed acknowledgement is reported', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap, {
      configs: {
        'share.record.lock.duration.ms': '2400',
        'share.renew.acknowledge.enable': 'false',
      },
    })
    await jobs.send(['slow'])
    const isReported = () =>
      ['Cannot renew', 'Lost the lock'].every((text) =>
        jobs.errorsOf('acknowledge').join().includes(text),
      )
    // If a pause makes the lock expire before the renewal is refused, the next attempt waits too.
    await jobs.work(async (_, { signal }) => {
      await new Promise(setImmediate)
      if (!isReported() && !signal.aborted) await once(signal, 'abort')
    })
    await jobs.confirmed(1)
    expect(jobs.deliveries.slice(0, 2)).toEqual(['slow#1', 'slow#2'])
    expect(jobs.errorsOf('acknowledge').map(String)).toEqual(
      expect.arrayContaining([
        expect.stringMatching(/Cannot renew the record of .*:0 at offset 0/),
        expect.stringMatching(/Lost the lock of the record of .*:0 at offset 0/),
      ]),
    )
  })

  it('an acknowledgement does not wait for a long poll', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(['job'])
    const client = await jobs.connect()
    // Long enough for the spare credit to start a request.
    const handle = () => setTimeout(300)
    client
      .queue(jobs.groupId, { fetchMaxWaitMs: 600_000 })
      .process(jobs.topic, handle, { autoOffsetReset: 'earliest', concurrency: 2 })
      .catch(() => {})
    await jobs.confirmed(1)
  })

  it('no partition starves if fetches and acknowledgements alternate', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap, { partitions: 2 })
    const { queue } = await jobs.work()
    for (const partition of [0, 1]) await jobs.send(['first'], partition)
    await jobs.confirmed(2)
    await queue.close()
    for (const partition of [0, 1]) await jobs.send(numbered(150), partition)
    const cluster = new Cluster(resolveOptions(parseAddresses(broker.bootstrap, 9092), {}))
    onTestFinished(() => cluster.close())
    const counts: [number, number] = [0, 0]
    const consumer = new ShareConsumer(cluster, {
      groupId: jobs.groupId,
      topics: [jobs.topic],
      onRecords([record]) {
        counts[record?.partition as 0 | 1]++
        const requestNext = () => consumer.request(1)
        record?.acknowledge({ type: 'accept' }).then(requestNext, requestNext)
      },
    })
    consumer.request(1)
    await jobs.until('both partitions', () => Math.min(...counts) >= 3)
    await consumer.close()
    expect(Math.max(...counts)).toBeLessThan(150)
  })

  it('transaction markers and aborted records are skipped', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    const producer = jobs.client.producer({ transactionalId: uniqueName('transactions') })
    for (const value of ['a', 'aborted', 'b']) {
      const sent = producer.transaction(async (transaction) => {
        await transaction.send({ topic: jobs.topic, value })
        if (value === 'aborted') throw new Error('abort')
      })
      await (value === 'aborted' ? expect(sent).rejects.toThrow('abort') : sent)
    }
    await jobs.send(['c'])
    await jobs.work(undefined, { concurrency: 1 })
    await jobs.confirmed(3)
    expect(jobs.deliveries).toEqual(['a#1', 'b#1', 'c#1'])
    expect(jobs.errors).toEqual([])
  })

  it('a record that cannot be deserialized fails alone, unless a hook throws', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    const topic = defineTopic(jobs.topic, { value: serdes.json<{ id: number }>() })
    await jobs.send(['not json'])
    const client = await jobs.connect()
    const strict = client.queue(jobs.groupId, {
      onDeserializationError: (error) => Promise.reject(error),
    })
    await expect(strict.process(topic, () => {}, { concurrency: 1 })).rejects.toThrow(
      DeserializationError,
    )
    await jobs.send(['{"id":7}'])
    const seen: unknown[] = []
    await using queue = client.queue(jobs.groupId)
    void queue.process(topic, ({ value }) => {
      expectTypeOf(value).toEqualTypeOf<{ id: number }>()
      seen.push(value)
    })
    expect(await jobs.deadLetters(1)).toEqual(['not json'])
    await jobs.confirmed(1)
    expect(seen).toEqual([{ id: 7 }])
    expect(jobs.errorsOf('deserialize')).toEqual([expect.any(DeserializationError)])
  })

  it('neither a delayed job nor a retry runs before its time', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(['first'])
    const dueAtMs = new Map<string | null, number>()
    const early: unknown[] = []
    const handle = ({ value }: Job) => {
      if (Date.now() < (dueAtMs.get(value) ?? 0)) early.push(value)
      if (value !== 'retried' || dueAtMs.has(value)) return
      const retryAtMs = Date.now() + 1_000
      dueAtMs.set(value, retryAtMs)
      throw new RetryError({ retryAtMs })
    }
    await jobs.work(handle, { concurrency: 1 })
    await jobs.confirmed(1)
    const { topic } = jobs
    const deliverAtMs = Date.now() + 1_000
    dueAtMs.set('delayed', deliverAtMs)
    await jobs.client.producer().sendAll([
      { topic, value: 'in an hour', deliverAtMs: Date.now() + 3_600_000 },
      { topic, value: 'delayed', deliverAtMs },
      { topic, value: 'retried' },
    ])
    await jobs.confirmed(3)
    expect(early).toEqual([])
    const retry = (await isNaru()) ? 'retried#1' : 'retried#2'
    expect(jobs.deliveries.toSorted()).toEqual(['delayed#1', 'first#1', 'retried#1', retry])
    expect(jobs.errors).toEqual([])
  })

  it('a job that outlasts its timeout fails, and frees its handler', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(['hangs once'])
    const signals: AbortSignal[] = []
    const handle = ({ deliveryCount }: Job, { signal }: { signal: AbortSignal }) => {
      signals.push(signal)
      return deliveryCount === 1 ? gate().promise : undefined
    }
    await jobs.work(handle, { concurrency: 1, jobTimeoutMs: 200 })
    await jobs.confirmed(1)
    expect(signals[0]?.reason).toMatchObject({ code: 'NARU_TIMEOUT' })
    expect(jobs.errors).toEqual([signals[0]?.reason])
  })

  it('an idle worker takes the jobs of any partition', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap, { partitions: 2 })
    const blocked = gate()
    await Promise.all(
      [0, 1].map(() =>
        jobs.work(({ value }) => value === 'slow' && blocked.promise, { concurrency: 1 }),
      ),
    )
    await eventually('both members have a partition', async () => {
      const { members } = await jobs.client.admin.queues
        .describe(jobs.groupId)
        .catch(() => ({ members: [] }))
      return members.filter(({ assigned }) => assigned.length === 1).length === 2 || undefined
    })
    await jobs.send(['slow'])
    await jobs.until('the slow job', () => jobs.started.length === 1)
    for (const partition of [0, 1]) await jobs.send(numbered(3), partition)
    await jobs.confirmed(6)
    blocked.resolve()
  })

  it('a worker takes the jobs of a topic that it is not assigned, and of added partitions', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    const topics = [jobs.topic, `${jobs.topic}-other`]
    const { admin } = jobs.client
    await admin.createTopic(topics[1]!, { partitions: 1, replicas: 1 })
    const blocked = gate()
    let slowCount = 0
    const handle = ({ value }: { value: Buffer | null }) =>
      `${value}` === 'slow' && ++slowCount && blocked.promise
    for (const client of [await jobs.connect(), await jobs.connect()])
      client
        .queue(jobs.groupId, { topicRefreshIntervalMs: 0 })
        .process(topics, handle, { concurrency: 1 })
        .catch(() => {})
    await eventually('both members have an assignment', async () => {
      const { members } = await admin.queues.describe(jobs.groupId).catch(() => ({ members: [] }))
      return members.filter(({ assigned }) => assigned.length > 0).length === 2 || undefined
    })
    await jobs.send(['slow'])
    await jobs.until('the slow job', () => slowCount === 1)
    await admin.createPartitions(jobs.topic, 2)
    const producer = (await jobs.connect()).producer()
    await producer.sendAll(topics.map((topic) => ({ topic, partition: 0, value: 'job' })))
    await producer.send({ topic: jobs.topic, partition: 1, value: 'job' })
    await jobs.confirmed(3)
    blocked.resolve()
    expect(jobs.errors).toEqual([])
  })

  it('a worker says once what its cluster lacks', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(['job'])
    await jobs.work()
    await jobs.confirmed(1)
    const notice = expect.stringMatching(/With Apache Kafka, a failed job has no backoff/)
    expect(jobs.errorsOf('membership').map(String)).toEqual((await isNaru()) ? [] : [notice])
  })

  it.each(['signal', 'queue', 'client'] as const)(
    'a shutdown by the %s drains the handlers and costs no attempts',
    async (trigger) => {
      const jobs = await QueueFixture.create(broker.bootstrap)
      await jobs.send(numbered(6))
      const blocked = gate()
      const stop = new AbortController()
      const worker = await jobs.work(() => blocked.promise, { concurrency: 2, signal: stop.signal })
      await jobs.until('two handlers', () => jobs.started.length === 2)
      const closed = trigger === 'signal' ? stop.abort() : worker[trigger].close()
      blocked.resolve()
      await Promise.all([closed, worker.done])
      expect(jobs.events.filter(({ type }) => type === 'acknowledge')).toHaveLength(2)
      await jobs.work()
      await jobs.confirmed(6)
      expect(jobs.deliveries).toEqual(numbered(6).map((value) => `${value}#1`))
    },
  )

  it('the shutdown deadline aborts a handler and releases its record', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(['stuck'])
    const signals: AbortSignal[] = []
    const hang = (_: unknown, { signal }: { signal: AbortSignal }) => {
      signals.push(signal)
      return gate().promise
    }
    // With spare credit, a fetch that outlasts the deadline could acquire the record once more.
    const { queue, done } = await jobs.work(hang, { concurrency: 1 })
    await jobs.until('the handler', () => signals.length === 1)
    await Promise.all([queue.close({ timeoutMs: 400 }), done])
    expect(signals[0]?.aborted).toBe(true)
    await expect(queue.process(jobs.topic, () => {})).rejects.toMatchObject({ code: 'NARU_CLOSED' })
    await jobs.work()
    await jobs.confirmed(1)
    expect(jobs.deliveries).toEqual(['stuck#1', (await isNaru()) ? 'stuck#1' : 'stuck#2'])
  })

  it('a handler can close its own queue', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(['last'])
    const worker = await jobs.work((): unknown => worker.queue.close({ timeoutMs: Infinity }))
    await worker.done
  })

  it('a worker continues with a topic that is recreated', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(['old'])
    await jobs.work()
    await jobs.confirmed(1)
    await jobs.client.admin.deleteTopic(jobs.topic)
    await jobs.client.admin.createTopic(jobs.topic, { partitions: 2, replicas: 1 })
    const producer = (await jobs.connect()).producer()
    await producer.send({ topic: jobs.topic, partition: 1, value: 'new' })
    await jobs.confirmed(2)
    expect(jobs.deliveries).toEqual(['old#1', 'new#1'])
  })

  it('a worker waits for a topic that matches its pattern', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    const topic = `${jobs.topic}-later`
    const topics: string[] = []
    const client = await jobs.connect()
    await using queue = client.queue(jobs.groupId, { topicRefreshIntervalMs: 0 })
    const options = { autoOffsetReset: 'earliest' } as const
    void queue.process(new RegExp(`^${jobs.topic}-`), (job) => topics.push(job.topic), options)
    await jobs.send(['unmatched'])
    await jobs.client.admin.createTopic(topic, { partitions: 1, replicas: 1 })
    await jobs.client.producer().send({ topic, value: 'job' })
    await jobs.confirmed(1)
    expect(topics).toEqual([topic])
  })

  it('invalid options and delivery times are rejected', async () => {
    const { client } = broker
    expect(() => client.queue('')).toThrow('groupId must be a non-empty string')
    await expect(client.queue('g').process('t', () => {}, { concurrency: 0 })).rejects.toThrow(
      'concurrency must be an integer >= 1, got 0',
    )
    const record = { topic: uniqueName('jobs'), value: '', deliverAtMs: Number.NaN }
    await expect(client.producer().send(record)).rejects.toThrow('deliverAtMs must be')
  })

  it("autoOffsetReset yields to the group's config", async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(['job'])
    await jobs.work(undefined, { autoOffsetReset: 'earliest' })
    await jobs.confirmed(1)
    await jobs.work(undefined, { autoOffsetReset: 'latest' })
    await jobs.until('the report', () => /reset=earliest/.test(jobs.errorsOf('membership').join()))
  })

  it('a worker fails if its group is a consumer group', async () => {
    const jobs = await QueueFixture.create(broker.bootstrap)
    await jobs.send(['job'])
    const consumer = jobs.client.consumer({ groupId: jobs.groupId })
    await consumer.subscribe(jobs.topic, { autoOffsetReset: 'earliest' }).next()
    await expect(jobs.client.queue(jobs.groupId).process(jobs.topic, () => {})).rejects.toThrow(
      /GROUP_ID_NOT_FOUND/,
    )
  })
})
