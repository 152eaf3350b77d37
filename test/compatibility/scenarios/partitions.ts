/** Leader election and reassignment scenarios that need only one broker. */
import { apis } from '@naru/protocol'
import type { BrokerDriver, Scenarios } from '../../support/broker-driver.ts'

const timeoutMs = 10_000
const unordered = 'replicaElectionResults'

const elect = (
  target: BrokerDriver,
  selection: readonly [topic: string, ...partitions: number[]][] | null,
  { version = 2, kind = 0 } = {},
) => {
  const topicPartitions =
    selection?.map(([topic, ...partitions]) => ({ topic, partitions })) ?? null
  const request = { electionType: kind, topicPartitions, timeoutMs }
  return target.request(apis.electLeaders, version, request, { unordered })
}

const alter = (
  target: BrokerDriver,
  reassignments: { readonly [topic: string]: { readonly [partition: string]: number[] | null } },
  { version = 1, allowReplicationFactorChange = true } = {},
) => {
  const topics = Object.entries(reassignments).map(([name, partitions]) => ({
    name,
    partitions: Object.entries(partitions).map(([partition, replicas]) => {
      return { partitionIndex: Number(partition), replicas }
    }),
  }))
  const request = { timeoutMs, allowReplicationFactorChange, topics }
  return target.request(apis.alterPartitionReassignments, version, request)
}

export const partitionScenarios: Scenarios = {
  'ElectLeaders: named partitions': async (target) => {
    await target.createTopic('elected', { numPartitions: 2 })
    return {
      preferred: await elect(target, [['elected', 0, 1]]),
      'preferred, version 1': await elect(target, [['elected', 1]], { version: 1 }),
      'preferred, version 0': await elect(target, [['elected', 1]], { version: 0 }),
      unclean: await elect(target, [['elected', 0]], { kind: 1 }),
      unknown: await elect(target, [
        ['missing', 0],
        ['elected', 7, -1, 0],
      ]),
      twice: await elect(target, [
        ['elected', 0, 0],
        ['elected', 0],
      ]),
      'no partitions': await elect(target, [['elected']]),
      nothing: await elect(target, []),
      'unknown election type': await elect(target, [['elected', 0]], { kind: 5 }),
      'unknown election type, all partitions': await elect(target, null, { kind: -1 }),
    }
  },

  'AlterPartitionReassignments: targets': async (target) => {
    await target.createTopic('moved', { numPartitions: 2 })
    return {
      'the current replicas': await alter(target, { moved: { 0: [1] } }),
      'nothing to cancel': await alter(target, { moved: { 0: null } }),
      unknown: await alter(target, { missing: { 0: [1] }, moved: { 7: [1], 1: [1] } }),
      'cancel for unknown partitions': await alter(target, {
        missing: { 0: null },
        moved: { 7: null },
      }),
      'no replicas': await alter(target, { moved: { 0: [] } }),
      'a broker twice': await alter(target, { moved: { 0: [1, 1] } }),
      'an unknown broker': await alter(target, { moved: { 0: [9], 1: [-1] } }),
      'an unknown broker, version 0': await alter(target, { moved: { 0: [9] } }, { version: 0 }),
      'no partitions': await alter(target, { moved: {} }),
      nothing: await alter(target, {}),
      'the same number of replicas': await alter(
        target,
        { moved: { 0: [1] } },
        { allowReplicationFactorChange: false },
      ),
    }
  },

  'ListPartitionReassignments: none in progress': async (target) => {
    await target.createTopic('stable')
    const list = (selection: readonly [string, ...number[]][] | null) => {
      const topics =
        selection?.map(([name, ...partitionIndexes]) => ({ name, partitionIndexes })) ?? null
      return target.request(apis.listPartitionReassignments, 0, { timeoutMs, topics })
    }
    return {
      all: await list(null),
      one: await list([['stable', 0]]),
      unknown: await list([
        ['missing', 0],
        ['stable', 7],
      ]),
      nothing: await list([]),
    }
  },
}
