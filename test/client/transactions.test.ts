// The producer and its transactions behave the same against Naru and Apache Kafka.
import { connect, type IsolationLevel, serdes } from '@naru/client'
import { beforeEach, describe, expect, it } from 'vitest'
import { describeOnNaruAndKafka, uniqueName } from '../support/naru-and-kafka.ts'

const polling = { timeout: 60_000 }

describeOnNaruAndKafka((broker) => {
  /** The topic's name, which is also the transactional id and the group id. */
  let topic: string

  beforeEach(async () => {
    topic = uniqueName('transactions')
    await broker.client.admin.createTopic(topic, {
      partitions: 2,
      configs: { 'max.message.bytes': '2000' },
    })
    // Waits for the leaders. After NOT_LEADER_OR_FOLLOWER, a transaction cannot split its batch.
    await broker.client.offsets(topic, 'latest')
  })

  const record = (value: string, partition = 0) => ({ topic, partition, value })
  const position = (offset: bigint) => [{ topic, partition: 0, offset }]

  async function values(isolationLevel: IsolationLevel = 'read_committed'): Promise<string[]> {
    const records = broker.client.consume(topic, {
      from: 'earliest',
      untilEnd: true,
      isolationLevel,
    })
    return (await Array.fromAsync(records, ({ value }) => String(value))).sort()
  }
  /** Markers are written after the commit has returned. */
  const expectCommitted = (expected: string[]) =>
    expect.poll(() => values(), polling).toEqual(expected)

  it('writes typed records to several topics and partitions in one request', async () => {
    const other = uniqueName('other')
    await broker.client.admin.createTopic(other, { partitions: 1 })
    const requests: string[] = []
    await using client = await connect(broker.bootstrap, {
      onEvent: (event) => event.type === 'request' && requests.push(event.api),
    })
    const producer = client.producer({
      valueSerializer: serdes.json<number>(),
      partitioner: ({ value }) => value! % 2,
    })
    const records = [{ topic: other, value: 0 }, ...[1, 2, 3].map((value) => ({ topic, value }))]
    await producer.sendAll(records)
    requests.length = 0
    expect((await producer.sendAll(records)).map(({ offset }) => offset)).toEqual([1n, 1n, 3n])
    expect(requests).toEqual(['Produce'])
  })

  describe.each([1, 2] as const)('transaction version %i', (maxTransactionVersion) => {
    const newProducer = (transactionTimeoutMs = 60_000) =>
      broker.client.producer({
        transactionalId: topic,
        maxTransactionVersion,
        transactionTimeoutMs,
      })

    it('commits and aborts records and offsets together', async () => {
      await using producer = newProducer()
      for (const [index, end] of (['commit', 'abort', 'commit', 'abort'] as const).entries()) {
        const tx = await producer.beginTransaction()
        await Promise.all([
          tx.sendAll([record(`${index}a`), record(`${index}b`, 1)]),
          tx.sendOffsets(position(BigInt(index)), topic),
        ])
        await tx[end]()
      }
      await expectCommitted(['0a', '0b', '2a', '2b'])
      expect(await values('read_uncommitted')).toHaveLength(8)
      expect(await broker.client.admin.groups.offsets(topic)).toMatchObject(position(2n))
      const { producerEpoch } = await broker.client.admin.transactions.describe(topic)
      expect(producerEpoch).toBe(maxTransactionVersion === 1 ? 0 : 4)
    })

    it('aborts when an unawaited send fails, and then continues', async () => {
      await using producer = newProducer()
      const failing = producer.transaction((tx) => {
        void tx.send(record('aborted'))
        void tx.send(record('x'.repeat(3_000), 1))
      })
      await expect(failing).rejects.toMatchObject({
        kind: 'abortable',
        kafka: { name: 'MESSAGE_TOO_LARGE' },
      })
      // Together the next records exceed the limit, so their batch is split.
      const next = ['a', 'b', 'c'].map((letter) => letter.repeat(900))
      await producer.transaction((tx) => tx.sendAll(next.map((value) => record(value))))
      await expectCommitted(next)
    })

    it.each(['send', 'commit'])('fences an older instance at its next %s', async (step) => {
      await using zombie = newProducer()
      await using successor = newProducer()
      const fenced = zombie.transaction(async (tx) => {
        await tx.send(record('zombie'))
        await successor.initTransactions()
        if (step === 'send') await tx.send(record('late'))
      })
      await expect(fenced).rejects.toMatchObject({
        kind: 'fatal',
        kafka: { name: 'PRODUCER_FENCED' },
      })
      await successor.transaction((tx) => tx.send(record('successor')))
      await expectCommitted(['successor'])
    })

    it('accepts offsets only from the current generation of a member', async () => {
      await using producer = newProducer()
      await producer.transaction((tx) => tx.send(record('input')))
      const consumer = broker.client.consumer({ groupId: topic, commit: 'manual' })
      for await (const _ of consumer.subscribe(topic, { autoOffsetReset: 'earliest' })) {
        const member = consumer.groupMetadata
        await producer.transaction((tx) => tx.sendOffsets(position(1n), member))
        const stale = { ...member, generationId: member.generationId - 1 }
        await expect(
          producer.transaction((tx) => tx.sendOffsets(position(9n), stale)),
        ).rejects.toMatchObject({ kind: 'abortable', kafka: { name: 'ILLEGAL_GENERATION' } })
        break
      }
      const committed = await broker.client.admin.groups.offsets(topic)
      const offsets = Object.fromEntries(committed.map((entry) => [entry.partition, entry.offset]))
      expect(offsets).toEqual({ 0: 1n, 1: 0n })
    })

    it('cannot commit after the transaction timeout', async () => {
      await using producer = newProducer(1_000)
      const state = async () => (await broker.client.admin.transactions.describe(topic)).state
      const expired = producer.transaction(async (tx) => {
        await tx.send(record('expired'))
        await expect.poll(state, polling).toBe('CompleteAbort')
      })
      const kind = maxTransactionVersion === 1 ? 'fatal' : 'abortable'
      await expect(expired).rejects.toMatchObject({ kind, outcome: 'not-applied' })
      expect(await values()).toEqual([])
    })
  })

  it('lists, describes, aborts and fences an open transaction', async () => {
    const admin = broker.client.admin.transactions
    await expect(admin.describe(topic)).rejects.toThrow('TRANSACTIONAL_ID_NOT_FOUND')
    await using producer = broker.client.producer({ transactionalId: topic })
    const tx = await producer.beginTransaction()
    await tx.send(record('open'))
    await broker.client.producer().send(record('plain'))
    expect(await values()).toEqual([])

    const partition = { topic, partition: 0 }
    const { producerId, ...description } = await admin.describe(topic)
    expect(description).toMatchObject({
      state: 'Ongoing',
      partitions: [partition],
      timeoutMs: 60_000,
    })
    expect(await admin.list({ states: ['Ongoing'], producerIds: [producerId] })).toMatchObject([
      { transactionalId: topic },
    ])
    await expect(admin.list({ states: ['Open'] })).rejects.toThrow('Unknown transaction state Open')
    const open = (await admin.describeProducers(partition)).find(
      (entry) => entry.producerId === producerId,
    )!
    expect(open.transactionStartOffset).toBe(0n)

    await admin.abort(partition, open)
    await expectCommitted(['plain'])
    await admin.fenceProducers([topic])
    await expect(tx.commit()).rejects.toMatchObject({ kind: 'fatal' })
  })
})
