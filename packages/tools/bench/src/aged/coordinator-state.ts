/** The offsets and transactional ids of an aged cluster: writing them, and reading them back. */
import { setTimeout as sleep } from 'node:timers/promises'
import { mapConcurrently } from '@naru/async'
import { Failure } from '@naru/cli-kit'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Coordinators, KeyedRequests } from './coordinators.ts'
import type { Outcome } from './report.ts'
import { call, type RequestConnection } from './request-connection.ts'
import { formatCount, numbered, offsetsPerGroup } from './sizes.ts'

interface Fill {
  readonly count: number
  /** The number of keys in one lookup of coordinators. */
  readonly batchSize: number
  readonly keyOf: (index: number) => string
  readonly type: KeyedRequests['type']
  readonly send: KeyedRequests['send']
}

/** Enough consecutive names to cover the 50 partitions of a coordinator's topic. */
const liveKeyCount = 100
const sampleSize = 500
const concurrentBatches = 8
/** A broker at a state limit returns a retriable error, which only its persistence reveals. */
const rejectedAfterMs = 30_000
const pollIntervalMs = 500

export class CoordinatorState {
  /** The groups and transactional ids of running applications, which precede the idle ones. */
  readonly liveKeys: readonly string[]
  readonly #coordinators: Coordinators
  readonly #prefix: string
  /** A sample of what the coordinators have acknowledged, in the form in which it is read back. */
  readonly #offsets = new Map<string, string>()
  readonly #producers = new Map<string, string>()

  constructor(coordinators: Coordinators, prefix: string) {
    this.#coordinators = coordinators
    this.#prefix = prefix
    this.liveKeys = numbered(`${prefix}-live`, liveKeyCount)
  }

  get hasSample(): boolean {
    return this.#offsets.size + this.#producers.size > 0
  }

  /** Commits an offset of `topic` for each live group. */
  commitLive(topic: string): Promise<void> {
    return this.#coordinators.send('commit for group', {
      type: 'group',
      keys: this.liveKeys,
      send: (connection, groupId) => commit(connection, groupId, topic, [0n]),
    })
  }

  /** Starts a producer with each live transactional id. */
  initLive(): Promise<void> {
    return this.#coordinators.send('initialize transactional id', {
      type: 'transaction',
      keys: this.liveKeys,
      send: async (connection, id) => (await initProducerId(connection, id)).errorCode,
    })
  }

  /** Creates groups that commit every partition of `topic`, and never return. */
  abandonGroups(count: number, topic: string): Promise<Outcome> {
    return this.#fill('groups', {
      count,
      batchSize: 50,
      type: 'group',
      keyOf: (index) => `${this.#prefix}-instance-${index}`,
      send: async (connection, groupId) => {
        const index = indexOf(groupId)
        const offsets = Array.from({ length: offsetsPerGroup }, (_, partition) =>
          BigInt(index * offsetsPerGroup + partition),
        )
        const errorCode = await commit(connection, groupId, topic, offsets)
        if (errorCode === 0 && isSampled(index, count)) this.#offsets.set(groupId, offsets.join())
        return errorCode
      },
    })
  }

  /** Uses each id once, as Flink's exactly-once sink does. */
  abandonTransactionalIds(count: number): Promise<Outcome> {
    return this.#fill('transactional ids', {
      count,
      batchSize: 500,
      type: 'transaction',
      keyOf: (index) => `${this.#prefix}-enrichment-sink-${index}`,
      send: async (connection, id) => {
        const response = await initProducerId(connection, id)
        if (response.errorCode === 0 && isSampled(indexOf(id), count))
          this.#producers.set(id, formatProducer(response))
        return response.errorCode
      },
    })
  }

  /** Rejects unless the sample is as it was acknowledged. Returns its description. */
  async verify(): Promise<string> {
    checkSample('The offsets of group', this.#offsets, await this.#readOffsets())
    checkSample('The producer of transactional id', this.#producers, await this.#readProducers())
    return `${this.#offsets.size} groups and ${this.#producers.size} transactional ids`
  }

  /** Waits until the sampled groups have lost the offsets of their deleted topic. */
  async waitForOffsetDeletion(): Promise<void> {
    const hasOffsets = async () => (await this.#readOffsets()).values().some((text) => text !== '')
    while (await hasOffsets()) await sleep(pollIntervalMs)
  }

  /** Stops at the first batch with a rejected key. */
  async #fill(noun: string, { count, batchSize, keyOf, type, send }: Fill): Promise<Outcome> {
    const length = Math.ceil(count / batchSize)
    const starts = Array.from({ length }, (_, batch) => batch * batchSize)
    let accepted = 0
    let rejection: KafkaError | undefined
    await mapConcurrently(starts, concurrentBatches, async (start) => {
      if (rejection !== undefined) return
      const length = Math.min(batchSize, count - start)
      const keys = Array.from({ length }, (_, index) => keyOf(start + index))
      const errors = await this.#coordinators.trySend({ type, keys, send }, rejectedAfterMs)
      accepted += length - errors.size
      rejection ??= errors.values().next().value
    })
    if (rejection === undefined) return { note: `${formatCount(count)} ${noun}` }
    const share = `${formatCount(accepted)} of ${formatCount(count)} ${noun}`
    return { rejection: `${rejection.name} after ${share}` }
  }

  async #readOffsets(): Promise<Map<string, string>> {
    const found = new Map<string, string>()
    await this.#coordinators.send('fetch the offsets of group', {
      type: 'group',
      keys: [...this.#offsets.keys()],
      async send(connection, groupId) {
        const request = { groupId, topics: null, groups: [], requireStable: false }
        const { errorCode, topics } = await connection.send(call(apis.offsetFetch, 7, request))
        const partitions = topics.flatMap((topic) => topic.partitions)
        partitions.sort((a, b) => a.partitionIndex - b.partitionIndex)
        found.set(groupId, partitions.map(({ committedOffset }) => committedOffset).join())
        return errorCode
      },
    })
    return found
  }

  async #readProducers(): Promise<Map<string, string>> {
    const found = new Map<string, string>()
    await this.#coordinators.send('describe transactional id', {
      type: 'transaction',
      keys: [...this.#producers.keys()],
      async send(connection, id) {
        const request = call(apis.describeTransactions, 0, { transactionalIds: [id] })
        const [state] = (await connection.send(request)).transactionStates
        if (state === undefined || state.errorCode === kafkaErrors.TRANSACTIONAL_ID_NOT_FOUND.code)
          return 0
        found.set(id, formatProducer(state))
        return state.errorCode
      },
    })
    return found
  }
}

/** Throws if a key of `acknowledged` is missing from `found`, or has another value there. */
export function checkSample(
  subject: string,
  acknowledged: ReadonlyMap<string, string>,
  found: ReadonlyMap<string, string>,
): void {
  for (const [key, expected] of acknowledged) {
    const actual = found.get(key)
    if (actual === expected) continue
    const message = `${subject} ${key} must be ${expected}, got ${actual || 'none'}`
    throw new Failure('GUARANTEE_VIOLATED', message)
  }
}

/** Spreads the sample evenly, and includes the last key, whose write is the most recent. */
function isSampled(index: number, count: number): boolean {
  const step = Math.ceil(count / sampleSize)
  return (count - 1 - index) % step === 0
}

function indexOf(key: string): number {
  return Number(key.slice(key.lastIndexOf('-') + 1))
}

function formatProducer(producer: { producerId: bigint; producerEpoch: number }): string {
  return `id ${producer.producerId} with epoch ${producer.producerEpoch}`
}

/** `offsets` is indexed by partition. Returns the first error code, or 0. */
async function commit(
  connection: RequestConnection,
  groupId: string,
  name: string,
  offsets: readonly bigint[],
): Promise<number> {
  const partitions = offsets.map((committedOffset, partitionIndex) => {
    return { partitionIndex, committedOffset, committedLeaderEpoch: -1, committedMetadata: '' }
  })
  const { topics } = await connection.send(
    call(apis.offsetCommit, 7, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1n,
      topics: [{ name, topicId: '', partitions }],
    }),
  )
  return topics[0]?.partitions.find(({ errorCode }) => errorCode !== 0)?.errorCode ?? 0
}

function initProducerId(connection: RequestConnection, transactionalId: string) {
  const request = {
    transactionalId,
    transactionTimeoutMs: 60_000,
    producerId: -1n,
    producerEpoch: -1,
  }
  return connection.send(call(apis.initProducerId, 1, request))
}
