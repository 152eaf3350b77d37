/** Scenarios for consumer groups with server-side assignment (KIP-848). */
import { zeroTopicId } from '@naru/model'
import {
  apis,
  consumerAssignment,
  consumerSubscription,
  type RequestOf,
  type ResponseOf,
} from '@naru/protocol'
import type { BrokerDriver, Scenarios } from '../../support/broker-driver.ts'

type Heartbeat = RequestOf<typeof apis.consumerGroupHeartbeat>
type HeartbeatResponse = ResponseOf<typeof apis.consumerGroupHeartbeat>

const ignoreMemberOrder = { unordered: 'members' }

/** A group and a topic of the same name. */
class Group {
  readonly #target: BrokerDriver
  readonly #name: string
  topicId = ''

  private constructor(target: BrokerDriver, name: string) {
    this.#target = target
    this.#name = name
  }

  static async of(target: BrokerDriver, name: string, numPartitions: number): Promise<Group> {
    const group = new Group(target, name)
    group.topicId = await target.createTopic(name, { numPartitions, replicationFactor: 1 })
    // Kafka's coordinator sees a new topic last, but before the next topic appears in metadata.
    await target.createTopic(`${name}.next`, { numPartitions: 1, replicationFactor: 1 })
    await target.until(`${name} has a coordinator`, async () => {
      await target.client.request(apis.findCoordinator, 4, findGroup(name))
      const { errorCode } = await group.#sendHeartbeat({ memberId: 'unknown', memberEpoch: 1 })
      return errorCode === 69 || undefined
    })
    return group
  }

  async heartbeat(memberId: string, memberEpoch: number, fields: Partial<Heartbeat> = {}) {
    return this.#target.normalize(await this.#sendHeartbeat({ memberId, memberEpoch, ...fields }))
  }

  join(memberId: string, fields: Partial<Heartbeat> = {}) {
    const joining = { rebalanceTimeoutMs: 60_000, subscribedTopicNames: [this.#name] }
    return this.heartbeat(memberId, 0, { ...joining, topicPartitions: [], ...fields })
  }

  /** Describes the group, including each member's current and target assignment. */
  async describe(): Promise<unknown> {
    const request = { groupIds: [this.#name], includeAuthorizedOperations: true }
    const { groups } = await this.#target.requestRaw(apis.consumerGroupDescribe, 1, request)
    return this.#target.normalize(groups, ignoreMemberOrder)
  }

  owning(...partitions: number[]): Partial<Heartbeat> {
    return {
      topicPartitions: partitions.length === 0 ? [] : [{ topicId: this.topicId, partitions }],
    }
  }

  #sendHeartbeat(fields: Partial<Heartbeat>): Promise<HeartbeatResponse> {
    return this.#target.requestRaw(apis.consumerGroupHeartbeat, 1, {
      groupId: this.#name,
      memberId: '',
      memberEpoch: 0,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: -1,
      subscribedTopicNames: null,
      subscribedTopicRegex: null,
      serverAssignor: null,
      topicPartitions: null,
      ...fields,
    })
  }
}

function findGroup(name: string): RequestOf<typeof apis.findCoordinator> {
  return { key: '', keyType: 0, coordinatorKeys: [name] }
}

export const consumerGroupScenarios: Scenarios = {
  'ConsumerGroupHeartbeat: join validation': async (target) => {
    const group = await Group.of(target, 'entry', 1)
    return {
      'empty member id': await group.join(''),
      'without a timeout': await group.join('a', { rebalanceTimeoutMs: -1 }),
      'without topics': await group.join('a', { subscribedTopicNames: null }),
      'with partitions': await group.join('a', group.owning(0)),
      'null owned partitions': await group.join('a', { topicPartitions: null }),
      'empty instance id': await group.join('a', { instanceId: '' }),
      'empty rack id': await group.join('a', { rackId: '' }),
      'another assignor': await group.join('a', { serverAssignor: 'mine' }),
      'invalid regex': await group.join('a', { subscribedTopicRegex: '(' }),
      'invalid epoch': await group.heartbeat('a', -3),
      'missing or unknown instance id': await group.heartbeat('a', -2),
      'unknown group': await group.heartbeat('a', 1),
      'leave an unknown group': await group.heartbeat('a', -1),
      'describe an unknown group': await group.describe(),
    }
  },

  'ConsumerGroupHeartbeat: reconciliation': async (target) => {
    const group = await Group.of(target, 'reconcile', 4)
    return {
      'a joins': await group.join('a'),
      'a heartbeats': await group.heartbeat('a', 2),
      'b joins': await group.join('b'),
      'a must revoke two partitions': await group.heartbeat('a', 2),
      'a has not finished revoking': await group.heartbeat('a', 2, group.owning(0, 1, 2)),
      'b waits': await group.heartbeat('b', 3),
      described: await group.describe(),
      'a acknowledges the revocation': await group.heartbeat('a', 2, group.owning(0, 1)),
      'b receives the partitions': await group.heartbeat('b', 3),
      'a sends its previous epoch': await group.heartbeat('a', 2, group.owning(0, 1)),
      'previous epoch with revoked partitions': await group.heartbeat(
        'a',
        2,
        group.owning(0, 1, 2),
      ),
      'previous epoch without owned partitions': await group.heartbeat('a', 2),
      'a later epoch': await group.heartbeat('a', 4),
      'unknown member': await group.heartbeat('c', 3),
      'a joins again': await group.join('a'),
      'a leaves': await group.heartbeat('a', -1),
      'b owns all partitions': await group.heartbeat('b', 3),
      'b leaves': await group.heartbeat('b', -1),
      empty: await group.describe(),
    }
  },

  'ConsumerGroupHeartbeat: subscription changes': async (target) => {
    const more = await target.createTopic('subscriptions.more', {
      numPartitions: 1,
      replicationFactor: 1,
    })
    const group = await Group.of(target, 'subscriptions', 2)
    return {
      'only an unknown topic': await group.join('a', {
        subscribedTopicNames: ['subscriptions.none'],
      }),
      'add topics': await group.heartbeat('a', 2, {
        subscribedTopicNames: ['subscriptions', 'subscriptions.more'],
      }),
      'remove a topic': await group.heartbeat('a', 3, {
        subscribedTopicNames: ['subscriptions.more'],
      }),
      'acknowledge the revocation': await group.heartbeat('a', 3, {
        topicPartitions: [{ topicId: more, partitions: [0] }],
      }),
      'another assignor': await group.heartbeat('a', 4, { serverAssignor: 'range' }),
      described: await group.describe(),
    }
  },

  'ConsumerGroupHeartbeat: static members': async (target) => {
    const group = await Group.of(target, 'static', 4)
    const instance = { instanceId: 'one' }
    return {
      joins: await group.join('a', instance),
      'joins again': await group.join('a', instance),
      'another member joins with the instance id': await group.join('b', instance),
      'missing or unknown instance id': await group.heartbeat('a', 2, { instanceId: 'two' }),
      'another member heartbeats with the instance id': await group.heartbeat('b', 2, instance),
      'leaves temporarily': await group.heartbeat('a', -2, instance),
      absent: await group.describe(),
      'rejoins with a new member id': await group.join('b', instance),
      'the old member id': await group.heartbeat('a', 2, instance),
      leaves: await group.heartbeat('b', -1, instance),
    }
  },

  'ConsumerGroupHeartbeat: with classic protocol members': async (target) => {
    const group = await Group.of(target, 'mixed', 4)
    const memberFields = { groupId: 'mixed', memberId: 'c', groupInstanceId: null }
    const join = (owned: number[], fields: Partial<RequestOf<typeof apis.joinGroup>> = {}) => {
      const ownedPartitions = [{ topic: 'mixed', partitions: owned }]
      const metadata = consumerSubscription.encode(1, {
        topics: ['mixed'],
        userData: null,
        generationId: -1,
        rackId: null,
        ownedPartitions,
      })
      return target.request(apis.joinGroup, 9, {
        ...memberFields,
        sessionTimeoutMs: 10_000,
        rebalanceTimeoutMs: 60_000,
        reason: null,
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata }],
        ...fields,
      })
    }
    const sync = async (generationId: number) => {
      const protocol = { protocolType: 'consumer', protocolName: 'range', assignments: [] }
      const request = { ...memberFields, generationId, ...protocol }
      const { assignment, ...response } = await target.requestRaw(apis.syncGroup, 5, request)
      return [response, assignment.length === 0 ? 'nothing' : consumerAssignment.decode(assignment)]
    }
    const classicHeartbeat = (generationId: number, memberId = 'c') =>
      target.request(apis.heartbeat, 4, { ...memberFields, memberId, generationId })
    return {
      'k joins': await group.join('k'),
      'c joins': await join([]),
      'c syncs': await sync(3),
      'k revokes two partitions': [
        await group.heartbeat('k', 2),
        await group.heartbeat('k', 2, group.owning(0, 1)),
      ],
      'c must rejoin': await classicHeartbeat(3),
      'c rejoins': await join([]),
      'c receives partitions': [await sync(3), await classicHeartbeat(3)],
      'an older generation': [await classicHeartbeat(2), await sync(2)],
      'unknown member': await classicHeartbeat(3, 'd'),
      'classic heartbeat for a consumer protocol member': await classicHeartbeat(3, 'k'),
      'another type': await join([], { protocolType: 'connect' }),
      'another protocol': await join([], {
        memberId: 'd',
        protocols: [{ name: 'other', metadata: Buffer.alloc(2) }],
      }),
      described: await group.describe(),
      'commits of k': await commits(target, 'k'),
      'commits of c': await commits(target, 'c'),
      'commits without a member id': await commits(target, ''),
    }
  },
}

/** Commits and fetches offsets with a stale epoch, the current epoch and no epoch. */
async function commits(target: BrokerDriver, memberId: string): Promise<unknown> {
  const responses: unknown[] = []
  for (const epoch of [1, 3, -1]) {
    const offset = { partitionIndex: 0, committedOffset: 1n, committedLeaderEpoch: -1 }
    const partitions = [{ ...offset, committedMetadata: '' }]
    responses.push(
      await target.request(apis.offsetCommit, 9, {
        groupId: 'mixed',
        generationIdOrMemberEpoch: epoch,
        memberId,
        groupInstanceId: null,
        retentionTimeMs: -1n,
        topics: [{ name: 'mixed', topicId: zeroTopicId, partitions }],
      }),
      await target.request(apis.offsetFetch, 9, {
        groupId: '',
        topics: null,
        requireStable: false,
        groups: [{ groupId: 'mixed', memberId, memberEpoch: epoch, topics: null }],
      }),
    )
  }
  return responses
}
