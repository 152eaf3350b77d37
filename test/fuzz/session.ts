/** The state of one fuzzing client, and the values that a well-behaved client would send in it. */

import type { SeededRandom } from '@naru/fakes'
import {
  type ConfigKey,
  dynamicBrokerConfigKeys,
  groupConfigKeys,
  resourceTypes,
  topicConfigKeys,
  zeroTopicId,
} from '@naru/model'
import { roleOf } from './roles.ts'

/** Few enough that sessions interfere with each other. */
export const topicNames = Array.from({ length: 12 }, (_, index) => `topic-${index}`)
const groupIds = Array.from({ length: 32 }, (_, index) => `group-${index}`)

const configKeys: Record<number, readonly ConfigKey[]> = {
  [resourceTypes.topic]: topicConfigKeys,
  [resourceTypes.group]: groupConfigKeys,
  // Connection limits would rightly lock the fuzzer out, and a cordon would reject its topics.
  [resourceTypes.broker]: dynamicBrokerConfigKeys.filter(
    ({ name }) => !/connection|cordoned/.test(name),
  ),
}

const constants: Record<string, readonly unknown[]> = {
  acknowledgeTypes: [0, 1, 1, 1, 2, 3, 4],
  acks: [1, -1],
  clientSoftwareName: ['fuzzer'],
  clientSoftwareVersion: ['1.0'],
  configOperation: [0, 0, 0, 0, 1, 2, 3],
  endpointType: [1],
  idempotencyKey: [''],
  isRenewAck: [false, false, false, false, true],
  isolationLevel: [0, 1],
  electionType: [0, 1],
  keyType: [0, 1],
  maxBytes: [1, 4_096, 65_536],
  maxRecords: [1, 5, 500],
  metadataTopic: ['__cluster_metadata'],
  nanos: [0, 5_000_000],
  nodeId: [1, 1, 1, 2],
  partition: [0, 0, 0, 0, 0, 0, 0, 0, 0, 1],
  partitionCount: [1, 2, 3, 5],
  protocolName: ['range', 'range', 'range', 'range', 'range', 'uniform'],
  protocolType: ['consumer'],
  rebalanceTimeoutMs: [30, 100],
  replicationFactor: [1, 1, -1],
  resourceTypes: Object.values(resourceTypes),
  seconds: [0, 0, 1],
  sessionEpoch: [-1, -1, -1, 0, 0, 1],
  sessionTimeoutMs: [200, 1_000, 1_000],
  shareAcquireMode: [0, 1],
  subscribedTopicRegex: [null, null, '', 'topic-[0-3]', '.*'],
  timeoutMs: [1_000],
  timestamp: [-1, -2, -3, -4, 0],
  transactionTimeoutMs: [50, 10_000, 10_000],
  transactionalIdPattern: [null, 'txn-1.*'],
  unset: [-1],
  validateOnly: [false, false, false, true],
}

export class Session {
  readonly random: SeededRandom
  /** By topic name; shared by all sessions. */
  readonly #topicIds: Map<string, string>
  /** The last value of each role in a response. */
  readonly #observedValues = new Map<string, unknown>()
  #topic = ''
  #group = ''
  #instanceId: string | null = null
  #transactionalId: string | null = null
  #resourceType: number = resourceTypes.topic
  #configKey = topicConfigKeys[0] as ConfigKey
  #sequence = 0
  #shareMemberId = ''
  /** The epoch of the last share request, and the one that its session expects next. */
  #shareSession = { sent: 0, next: 0 }

  constructor(random: SeededRandom, topicIds: Map<string, string>) {
    this.random = random
    this.#topicIds = topicIds
    this.reset()
  }

  /** Starts over as a new client with another topic and group. */
  reset(): void {
    const { random } = this
    this.#topic = random.pick(topicNames)
    this.#group = random.pick(groupIds)
    this.#instanceId = random.chance(0.25) ? `instance-${random.below(3)}` : null
    this.#resourceType = random.chance(0.7)
      ? resourceTypes.topic
      : Number(random.pick(Object.keys(configKeys)))
    this.#transactionalId = random.chance(0.6) ? `txn-${random.below(64)}` : null
    this.#sequence = 0
    // Classic members get their id from the coordinator; others choose their own (KIP-1082).
    const memberId = random.chance(0.7) ? '' : `member-${random.below(4)}`
    this.#observedValues.set('memberId', memberId).set('memberEpoch', 0).set('pageToken', '')
    this.#shareMemberId = `member-${random.below(1_000)}`
    this.#shareSession.next = 0
    this.#observedValues.set('shareMemberEpoch', 0).set('acquiredOffset', 0)
    this.#observedValues.set('offset', 0).set('sessionId', 0)
    this.#observedValues.set('producerId', -1n).set('producerEpoch', -1)
  }

  /** Reuses an extreme id, so that later requests exercise any state stored under it. */
  adopt(role: string, value: string): void {
    if (role === 'group') this.#group = value
    if (role === 'transactionalId') this.#transactionalId = value
  }

  get hasProducerId(): boolean {
    return this.#observedValues.get('producerId') !== -1n
  }

  nextSequence(recordCount: number): number {
    this.#sequence += recordCount
    return this.#sequence - recordCount
  }

  /** Undefined when nothing is known about the role. */
  plausible(role: string): unknown {
    const { random } = this
    switch (role) {
      case 'topic':
        return this.#pickTopic()
      case 'topicId':
        return this.#topicIds.get(this.#pickTopic())
      case 'group':
        return this.#group
      case 'shareGroup':
        return random.chance(0.95) ? `share-${groupIds.indexOf(this.#group) % 3}` : this.#group
      case 'shareMemberId':
        return this.#shareMemberId
      case 'shareSessionEpoch':
        this.#shareSession.sent = random.chance(0.9) ? this.#shareSession.next : -random.below(2)
        return this.#shareSession.sent
      case 'acknowledgementBatches':
        // The request that opens a session must not acknowledge.
        // Later ones sometimes do not, because most generated batches are rejected.
        return this.#shareSession.sent === 0 || random.chance(0.5) ? [] : undefined
      case 'instanceId':
        return this.#instanceId
      case 'transactionalId':
        return this.#transactionalId
      case 'operationName':
        return `moves/${this.#topic}/0`
      case 'resourceType':
        return this.#resourceType
      case 'resourceName':
        if (this.#resourceType === resourceTypes.broker) return random.pick(['', '1'])
        return this.#resourceType === resourceTypes.group ? this.#group : this.#pickTopic()
      case 'configName':
        this.#configKey = random.pick(configKeys[this.#resourceType] ?? [])
        return this.#configKey.name
      case 'lastConfigName':
        return this.#configKey.name
      case 'configValue': {
        const { default: defaultValue, oneOf, min = 0, max = 2n ** 63n - 1n } = this.#configKey
        return String(random.pick(oneOf ?? [defaultValue, defaultValue, min, max, 2 ** 31 - 1]))
      }
      case 'offset':
        return random.chance(0.5) ? 0 : this.#observedValues.get(role)
      case 'usuallyEmpty':
        return random.chance(0.9) ? null : undefined
      case 'memberAssignment':
        return this.#observedValues.get('memberEpoch') === 0 ? [] : this.#observedValues.get(role)
      default:
        return constants[role] ? random.pick(constants[role]) : this.#observedValues.get(role)
    }
  }

  /** Remembers the values of a response. `path` starts with the name of its API. */
  learn(path: string, value: unknown): void {
    if (value === null || Buffer.isBuffer(value)) return
    if (Array.isArray(value)) {
      if (roleOf(path) === 'memberAssignment') this.#observedValues.set('memberAssignment', value)
      if (value.length > 0) this.learn(path, this.random.pick(value))
    } else if (typeof value === 'object') {
      const fields = value as Record<string, unknown>
      const { name, topicId, errorCode } = fields
      if (errorCode === 0 && typeof topicId === 'string' && topicId !== zeroTopicId) {
        if (topicNames.includes(name as string)) this.#topicIds.set(name as string, topicId)
      }
      if (errorCode === 0 && /^Share(Fetch|Acknowledge)$/.test(path))
        this.#shareSession.next = this.#shareSession.sent + 1
      // Sequences restart with each epoch.
      if (Number(fields['producerEpoch']) >= 0) this.#sequence = 0
      // Backwards, so that a member's own id wins over those in the member list after it.
      for (const key of Object.keys(fields).reverse()) this.learn(`${path}.${key}`, fields[key])
    } else if (value !== -1 && value !== -1n) this.#observedValues.set(roleOf(path), value)
  }

  #pickTopic(): string {
    return this.random.chance(0.8) ? this.#topic : this.random.pick(topicNames)
  }
}
