// A real metadata cache and producer, connected to a model of one broker.
import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { kafkaErrors, zeroTopicId } from '@naru/model'
import type { apis, RequestOf } from '@naru/protocol'
import { readBatchHeader } from '@naru/records'
import { expect, it, onTestFinished, vi } from 'vitest'
import { Cluster, type ClusterOptions } from './cluster.ts'
import { ClusterState } from './cluster-state.ts'
import type { Connection } from './connection/connection.ts'
import { Producer } from './producer/producer.ts'
import { Sender } from './producer/sender.ts'

const { UNKNOWN_TOPIC_OR_PARTITION, TOPIC_AUTHORIZATION_FAILED, LEADER_NOT_AVAILABLE } = kafkaErrors
const names = Array.from({ length: 1_000 }, (_, index) => `topic-${index}`)

/** Has a method for each API. Every topic exists, unless it is in `errorCodes`. */
class ModelBroker {
  readonly errorCodes = new Map<string | null, number>()
  readonly #nextSequences = new Map<string, number>()
  describedCount = 0
  producerId = 0n

  metadata({ topics }: RequestOf<typeof apis.metadata>) {
    this.describedCount += topics?.length ?? 0
    return {
      brokers: [{ nodeId: 1, host: 'broker', port: 1 }],
      topics: topics?.map(({ name }) => ({
        name,
        topicId: zeroTopicId,
        errorCode: this.errorCodes.get(name) ?? 0,
        partitions: [{ partitionIndex: 0, leaderId: 1 }],
      })),
    }
  }

  initProducerId() {
    return { errorCode: 0, producerId: ++this.producerId, producerEpoch: 0 }
  }

  produce({ topicData }: RequestOf<typeof apis.produce>) {
    const responses = topicData.map(({ name, partitionData }) => {
      const { producerId, baseSequence } = readBatchHeader(partitionData[0]?.records as Buffer)
      const key = `${name} ${producerId}`
      expect(baseSequence, key).toBe(this.#nextSequences.get(key) ?? 0)
      this.#nextSequences.set(key, baseSequence + 1)
      return { name, partitionResponses: [{ index: 0, errorCode: 0, baseOffset: 0n }] }
    })
    return { responses }
  }
}

function setUp() {
  const broker = new ModelBroker()
  const methods = {
    Metadata: 'metadata',
    InitProducerId: 'initProducerId',
    Produce: 'produce',
  } as const
  const connection = {
    request: async ({ name }: { name: keyof typeof methods }, request: never) =>
      broker[methods[name]](request),
  } as unknown as Connection
  const clock = new SimulatedClock()
  const options = { clock, random: new SeededRandom(1), bootstrap: [] } as unknown as ClusterOptions
  const state = new ClusterState(options)
  state.onAnyBroker = (call) => call(connection)
  state.connections.peek = () => connection
  const producer = new Producer(new Cluster(options, state))
  const send = (topic: string) => clock.drive(producer.send({ topic, value: 'v' }))
  return { broker, state, send }
}

it.each([UNKNOWN_TOPIC_OR_PARTITION, TOPIC_AUTHORIZATION_FAILED])(
  'forgets topics that fail with $name, and repeats no sequence if they return',
  async ({ code }) => {
    const { broker, state, send } = setUp()
    const forget = vi.spyOn(Sender.prototype, 'forget')
    onTestFinished(() => forget.mockRestore())
    await send('idle')
    for (const name of names) {
      await send(name)
      await send('busy')
      broker.errorCodes.set(name, code)
    }
    expect(state.topics.size).toBeLessThan(100)
    expect(state.topics.has('idle')).toBe(true)
    expect(forget.mock.results.filter(({ value }) => value).length).toBeGreaterThan(800)
    expect(broker.producerId).toBeLessThan(32n)
    broker.errorCodes.clear()
    for (const name of ['idle', ...names.toReversed()]) await send(name)
  },
)

it('keeps existing topics and the producer id, at a constant cost per topic', async () => {
  const { broker, state, send } = setUp()
  for (const name of names) {
    await send(name)
    broker.errorCodes.set(name, LEADER_NOT_AVAILABLE.code)
  }
  expect(state.topics.size).toBe(names.length)
  expect(broker.producerId).toBe(1n)
  expect(broker.describedCount).toBeLessThanOrEqual(3 * names.length)
})
