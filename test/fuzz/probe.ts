/**
 * A well-behaved client that runs alongside the fuzzer. Its topic and group must stay available and
 * keep their data, and no state stored by the fuzzer may break list responses.
 */
import assert from 'node:assert/strict'
import { offsetsTopic, resourceTypes, zeroTopicId } from '@naru/model'
import { type Api, apis } from '@naru/protocol'
import { endOffsetOf } from '@naru/records'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { batch, create, fetch, metadata, newTopic, produce } from '../support/requests.ts'
import { WireClient } from '../support/wire-client.ts'
import { topicNames } from './session.ts'

/** Exceeds the broker's 30 s command timeout, so that a slow command is not taken for a hang. */
const timeoutMs = 45_000
const maxPartitions = 8
/** Overrides for the broker defaults that the fuzzer changes. */
const configs = Object.entries({
  'cleanup.policy': 'delete',
  'max.message.bytes': '1000000',
  'message.timestamp.type': 'LogAppendTime',
  'min.insync.replicas': '1',
  'retention.bytes': '-1',
  'retention.ms': '-1',
}).map(([name, value]) => ({ name, value }))

export class Probe {
  readonly #broker: ClusterBroker
  readonly #brokers: readonly ClusterBroker[]
  /** The name of the probe's topic and group. */
  readonly #name: string
  #endOffset = 0n
  #committedOffset = -1n

  constructor(broker: ClusterBroker, brokers: readonly ClusterBroker[]) {
    this.#broker = broker
    this.#brokers = brokers
    this.#name = `probe-${broker.id}`
  }

  async prepare(): Promise<void> {
    const assignments = [{ partitionIndex: 0, brokerIds: [this.#broker.id] }]
    const topic = {
      name: this.#name,
      numPartitions: -1,
      replicationFactor: -1,
      assignments,
      configs,
    }
    await this.#send(apis.createTopics, 5, create([topic]))
  }

  /** Rejects if the broker fails to serve the probe. */
  async check(): Promise<void> {
    await this.#checkRecords()
    await this.#checkOffsets()
    await this.#checkListings()
  }

  /** The partition has one replica, so only fencing or a restart bumps its leader epoch. */
  async checkNeverFenced(): Promise<void> {
    const { topics } = await this.#send(apis.metadata, 9, metadata([this.#name]))
    assert.equal(topics[0]?.partitions[0]?.leaderEpoch, 0, `Broker ${this.#broker.id} was fenced`)
  }

  /** Bounds the state that the fuzzer accumulates, and restores the topics and configs it needs. */
  async cleanUp(topicIds: Map<string, string>): Promise<void> {
    const resources = ['', String(this.#broker.id)].map((resourceName) => {
      return { resourceType: resourceTypes.broker, resourceName, configs: [] }
    })
    await this.#send(apis.alterConfigs, 2, { resources, validateOnly: false })
    await this.#send(apis.createTopics, 5, create(topicNames.map((name) => newTopic(name))))
    const surplus: string[] = []
    for (const topic of (await this.#send(apis.metadata, 12, metadata(null))).topics) {
      const name = topic.name ?? ''
      if (name === offsetsTopic || name.startsWith('probe-')) continue
      if (!topicNames.includes(name) || topic.partitions.length > maxPartitions) surplus.push(name)
      else topicIds.set(name, topic.topicId)
    }
    await this.#send(apis.deleteTopics, 5, { topics: [], topicNames: surplus, timeoutMs })
  }

  async #checkRecords(): Promise<void> {
    const topic = this.#name
    const offset = await this.#retry('Produce', async () => {
      const request = produce([{ topic, records: batch(['probe']) }])
      return (await this.#send(apis.produce, 9, request)).responses[0]?.partitionResponses[0]
    }).then(({ baseOffset }) => baseOffset)
    assert.ok(offset >= this.#endOffset, `${topic} lost records from offset ${offset} on`)
    this.#endOffset = offset + 1n
    const { records } = await this.#retry('Fetch', async () => {
      const request = fetch([{ topic, fetchOffset: offset }])
      return (await this.#send(apis.fetch, 12, request)).responses[0]?.partitions[0]
    })
    assert.equal(records && endOffsetOf(records), this.#endOffset)
  }

  async #checkOffsets(): Promise<void> {
    const name = this.#name
    const { topics } = await this.#retry('OffsetFetch', async () => {
      const request = { groupId: name, topics: null, groups: [], requireStable: false }
      return this.#send(apis.offsetFetch, 5, request, await this.#coordinator())
    })
    const fetchedOffset = topics[0]?.partitions[0]?.committedOffset ?? -1n
    assert.equal(fetchedOffset, this.#committedOffset, `Group ${name} lost its offset`)
    const committedOffset = ++this.#committedOffset
    const partitions = [
      { partitionIndex: 0, committedOffset, committedLeaderEpoch: -1, committedMetadata: '' },
    ]
    const request = {
      groupId: name,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1n,
      topics: [{ name, topicId: zeroTopicId, partitions }],
    }
    await this.#retry('OffsetCommit', async () => {
      const response = await this.#send(apis.offsetCommit, 5, request, await this.#coordinator())
      return response.topics[0]?.partitions[0]
    })
  }

  /**
   * Uses old API versions, which have the tightest string limits. ListGroups needs every
   * coordinator.
   */
  async #checkListings(): Promise<void> {
    const listed = await this.#retry('ListGroups', () =>
      this.#send(apis.listGroups, 0, { statesFilter: [], typesFilter: [] }),
    )
    const groups = listed.groups.map(({ groupId }) => groupId)
    await this.#send(apis.describeGroups, 4, { groups, includeAuthorizedOperations: false })
    const { topics } = await this.#send(apis.metadata, 1, metadata(null))
    const resources = topics.map(({ name }) => {
      return {
        resourceType: resourceTypes.topic,
        resourceName: name ?? '',
        configurationKeys: null,
      }
    })
    await this.#send(apis.describeConfigs, 1, {
      resources,
      includeSynonyms: true,
      includeDocumentation: false,
    })
  }

  async #coordinator(): Promise<ClusterBroker | undefined> {
    const request = { key: this.#name, keyType: 0, coordinatorKeys: [] }
    const { nodeId } = await this.#send(apis.findCoordinator, 1, request)
    return this.#brokers.find(({ id }) => id === nodeId)
  }

  #retry<T extends { errorCode: number }>(
    api: string,
    attempt: () => Promise<T | undefined>,
  ): Promise<T> {
    const succeeded = () =>
      attempt().then((result) => (result?.errorCode === 0 ? result : undefined))
    return eventually(`${api} of ${this.#name} succeeds`, succeeded, timeoutMs)
  }

  async #send<Q, R>(
    api: Api<Q, R>,
    version: number,
    request: Q,
    broker = this.#broker,
  ): Promise<R> {
    await using client = new WireClient(broker.bootstrap, { requestTimeoutMs: timeoutMs })
    const response = await client.request(api, version, request)
    if (typeof response !== 'string') return response
    throw new Error(`Broker ${broker.id} did not respond to ${api.name}: ${response}`)
  }
}
