import { type Command, type CommandType, decide } from '@naru/metadata'
import { idOf, TestCluster } from '@naru/metadata/testing'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { beforeEach, describe, expect, it } from 'vitest'
import { PartitionAdmin, type PartitionOutcome } from './partition-admin.ts'

const remainingMs = () => 1_000

let cluster: TestCluster
let admin: PartitionAdmin
let commands: Command[]
let stubResponse: KafkaError | undefined
beforeEach(() => {
  cluster = new TestCluster(1, 2, 3, 4)
  commands = []
  stubResponse = undefined
  const submit = async (command: Command & { readonly type: CommandType }) => {
    commands.push(command)
    return stubResponse ?? cluster.run(command)
  }
  const dryRun = async (command: Command & { readonly type: CommandType }) => {
    const { nowMs, settings, features } = cluster
    return decide(cluster.image, command, { index: 1n, nowMs, settings, features }).response
  }
  admin = new PartitionAdmin({
    damageOf: async () => [],
    metadata: { image: cluster.image, submit, dryRun } as never,
    logEnds: async (partitions) =>
      partitions.map(({ replicas }) =>
        replicas.flatMap((nodeId) => {
          const { brokerEpoch } = cluster.key(nodeId)
          return brokerEpoch < 0n ? [] : [{ nodeId, brokerEpoch, lastEpoch: 0, logEndOffset: 5n }]
        }),
      ),
    changeTracker: { of: () => ({}) },
    topicConfigs: { setting: () => 'false' },
    partitions: { all: function* () {} },
  })
})

const orders = { topic: 'orders', partition: 0 }
const unknownPartition = { topic: 'orders', partition: 7 }

function summarize(outcomes: Result<PartitionOutcome[]>): string[] {
  if (isError(outcomes)) return [outcomes.name]
  return outcomes.map(({ topic, partition, rejection }) => {
    return `${topic}/${partition} ${rejection?.name ?? 'done'}`
  })
}

function createOtherTopic(name: string, replicas: readonly number[]): void {
  const topic = {
    name,
    partitions: -1,
    replicationFactor: -1,
    configs: [],
    assignments: [{ partition: 0, replicas }],
  }
  cluster.runOrThrow({ type: 'createTopic', topic, topicId: idOf(9), validateOnly: false })
}

describe('elect', () => {
  it('returns a result for each requested entry and deduplicates the controller command', async () => {
    cluster.topic([1, 2])
    await admin.reassign([{ ...orders, replicas: [2, 1] }], {
      allowReplicationFactorChange: true,
      remainingMs,
    })
    const outcomes = await admin.elect('preferred', [unknownPartition, orders, orders], remainingMs)
    expect(summarize(outcomes)).toEqual([
      'orders/7 UNKNOWN_TOPIC_OR_PARTITION',
      'orders/0 done',
      'orders/0 done',
    ])
    expect(cluster.partition.leader).toBe(2)
    expect(commands.at(-1)).toMatchObject({ type: 'electLeaders', partitions: [{ partition: 0 }] })
    expect(commands.at(-1)).toHaveProperty('partitions.length', 1)
    expect(summarize(await admin.elect('preferred', [orders], remainingMs))).toEqual([
      'orders/0 ELECTION_NOT_NEEDED',
    ])
  })

  it('sends no command when no partition qualifies', async () => {
    expect(await admin.elect('preferred', [unknownPartition], remainingMs)).toHaveLength(1)
    expect(await admin.elect('unclean', null, remainingMs)).toEqual([])
    expect(commands).toEqual([])
  })

  it('selects the partitions that need an election when given null', async () => {
    cluster.topic([1, 2])
    createOtherTopic('made', [2, 3])
    cluster.fence(1)
    expect(summarize(await admin.elect('preferred', null, remainingMs))).toEqual([
      'orders/0 PREFERRED_LEADER_NOT_AVAILABLE',
    ])
    // The other partition is not sent to the controller.
    expect(commands).toMatchObject([{ partitions: [{ topicId: idOf(1) }] }])
    cluster.unfence(1)
    cluster.propose([1, 2])
    expect(summarize(await admin.elect('preferred', null, remainingMs))).toEqual(['orders/0 done'])
  })

  it('omits partitions that a concurrent election already handled when given null', async () => {
    cluster.topic([1, 2])
    cluster.fence(1)
    stubResponse = {
      partitions: [{ errorCode: kafkaErrors.ELECTION_NOT_NEEDED.code, message: '' }],
    } as never
    expect(await admin.elect('preferred', null, remainingMs)).toEqual([])
  })

  it('elects a live last-known ELR member in an unclean election', async () => {
    cluster.topic([1, 2], { 'naru.flush': 'async' })
    cluster.fence(1, 2)
    expect(summarize(await admin.elect('unclean', [orders], remainingMs))).toEqual([
      'orders/0 ELIGIBLE_LEADERS_NOT_AVAILABLE',
    ])
    cluster.startAfter('os-crash', 1)
    cluster.startAfter('os-crash', 2)
    cluster.unfence(2)
    expect(summarize(await admin.elect('unclean', null, remainingMs))).toEqual(['orders/0 done'])
    expect(cluster.partition).toMatchObject({ leader: 2, isr: [2], isRecovering: true })
  })

  it('fails the whole request when the controller is unavailable', async () => {
    cluster.topic([1, 2])
    stubResponse = kafkaErrors.REQUEST_TIMED_OUT.withMessage('no active controller')
    expect(summarize(await admin.elect('preferred', [orders], remainingMs))).toEqual([
      'REQUEST_TIMED_OUT',
    ])
  })
})

it('a dry run reports outcomes without changing state', async () => {
  cluster.topic([1, 2])
  cluster.fence(1)
  cluster.unfence(1)
  const before = structuredClone(cluster.partition)
  const { dryRun } = admin
  const elected = await dryRun.elect('preferred', [orders, unknownPartition], remainingMs)
  const options = { allowReplicationFactorChange: true, remainingMs }
  const reassigned = await dryRun.reassign([{ ...orders, replicas: [3, 9] }], options)
  expect([...summarize(elected), ...summarize(reassigned)]).toEqual([
    'orders/0 PREFERRED_LEADER_NOT_AVAILABLE',
    'orders/7 UNKNOWN_TOPIC_OR_PARTITION',
    'orders/0 INVALID_REPLICA_ASSIGNMENT',
  ])
  expect(summarize(await dryRun.reassign([{ ...orders, replicas: [3, 4] }], options))).toEqual([
    'orders/0 done',
  ])
  expect(cluster.partition).toEqual(before)
  expect(commands).toEqual([])
})

describe('reassign', () => {
  const reassign = (replicas: number[] | null, allowReplicationFactorChange = true) =>
    admin.reassign([{ ...orders, replicas }], { allowReplicationFactorChange, remainingMs })

  it('starts, lists and cancels a reassignment', async () => {
    cluster.topic([1, 2])
    expect(admin.reassignments(null)).toEqual([])
    expect(summarize(await reassign([3, 2]))).toEqual(['orders/0 done'])
    const ongoing = { ...orders, replicas: [3, 2, 1], adding: [3], removing: [1] }
    expect(admin.reassignments(null)).toEqual([ongoing])
    expect(admin.reassignments([unknownPartition, orders])).toEqual([ongoing])
    expect(admin.reassignments([unknownPartition])).toEqual([])
    expect(summarize(await reassign(null))).toEqual(['orders/0 done'])
    expect(summarize(await reassign(null))).toEqual(['orders/0 NO_REASSIGNMENT_IN_PROGRESS'])
  })

  it('rejects a replication factor change when it is not allowed', async () => {
    cluster.topic([1, 2])
    expect(summarize(await reassign([1], false))).toEqual(['orders/0 INVALID_REPLICATION_FACTOR'])
  })

  it('applies the last of duplicate entries', async () => {
    cluster.topic([1, 2])
    const targets = [[3, 2], null, [4, 2]].map((replicas) => ({ ...orders, replicas }))
    const outcomes = await admin.reassign(targets, {
      allowReplicationFactorChange: true,
      remainingMs,
    })
    expect(summarize(outcomes)).toEqual(['orders/0 done', 'orders/0 done', 'orders/0 done'])
    expect(cluster.partition).toMatchObject({ addingReplicas: [4] })
  })
})

it('splits a large request into several commands', async () => {
  const topic = {
    name: 'wide',
    partitions: 1_001,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }
  cluster.runOrThrow({ type: 'createTopic', topic, topicId: idOf(1), validateOnly: false })
  const all = Array.from({ length: 1_001 }, (_, partition) => ({ topic: 'wide', partition }))
  expect(await admin.elect('preferred', all, remainingMs)).toHaveLength(1_001)
  expect(commands.map((command) => 'partitions' in command && command.partitions.length)).toEqual([
    1_000, 1,
  ])
})
