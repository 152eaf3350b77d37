// Tests automatic unclean leader election for partitions whose complete replicas are all offline.

import { SimulatedClock } from '@naru/fakes'
import type { Candidate, Command, LogEndQuery } from '@naru/metadata'
import { idOf, TestCluster } from '@naru/metadata/testing'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { ConsensusError } from '../errors.ts'
import { UncleanElections } from './unclean-elections.ts'

const setting = 'unclean.leader.election.enable'
const electionWaitMs = 500

let clock: SimulatedClock
let cluster: TestCluster
let elections: UncleanElections
/** The number of partitions in each log end query. */
let querySizes: number[]
let queries: LogEndQuery[]
let commands: Command[]
/** The log end offset of a replica, or undefined if it does not respond. */
let endOf: (nodeId: number) => bigint | undefined
let beforeResponse: () => void
let beforeSubmit: () => void

beforeEach(() => {
  clock = new SimulatedClock()
  cluster = new TestCluster(1, 2, 3)
  querySizes = []
  queries = []
  commands = []
  endOf = () => 5n
  beforeResponse = () => {}
  beforeSubmit = () => {}
})

/** Creates a topic whose only complete replica, broker 1, is fenced. */
function createOfflineTopic(
  partitions: number,
  configs: Record<string, string> = { [setting]: 'true' },
) {
  const assignments = Array.from({ length: partitions }, (_, partition) => {
    return { partition, replicas: [1, 2, 3] }
  })
  const entries = Object.entries({ 'min.insync.replicas': '1', ...configs })
  cluster.runOrThrow({
    type: 'createTopic',
    topic: {
      name: 'orders',
      partitions: -1,
      replicationFactor: -1,
      assignments,
      configs: entries.map(([name, value]) => ({ name, value })),
    },
    topicId: idOf(1),
    validateOnly: false,
  })
  cluster.settings = { ...cluster.settings, changesPerBatch: 10_000 }
  cluster.fence(2, 3, 1)
}

function start(): void {
  elections = new UncleanElections({
    clock,
    image: cluster.image,
    settings: cluster.settings,
    logEnds: async (partitions) => {
      querySizes.push(partitions.length)
      queries.push(...partitions)
      beforeResponse()
      const responses = partitions.map(({ replicas }) =>
        replicas.flatMap((nodeId): Candidate[] => {
          const logEndOffset = endOf(nodeId)
          if (logEndOffset === undefined) return []
          return [{ ...cluster.key(nodeId), lastEpoch: 0, logEndOffset }]
        }),
      )
      await new Promise<void>((resolve) => clock.setTimer(10, resolve))
      return responses
    },
    submit: async (command) => {
      beforeSubmit()
      commands.push(command)
      return cluster.run(command)
    },
  })
}

/** Applies a change and delivers its records, as the controller does on commit. */
function commit(change: () => void): void {
  change()
  elections.onMetadataApplied(cluster.records)
}

function setUncleanElection(value: string): void {
  const changes = [{ name: setting, operation: 'set', value } as const]
  cluster.runOrThrow({ type: 'alterTopicConfig', topic: 'orders', changes, validateOnly: false })
}

const advanceTime = (ms: number) =>
  clock.drive(new Promise<void>((resolve) => clock.setTimer(ms, resolve)))
const leaders = () => cluster.image.topics.get('orders')?.partitions.map(({ leader }) => leader)

describe('unclean election runs', () => {
  it('on controller activation, and picks the longest log among the responders', async () => {
    createOfflineTopic(2)
    cluster.unfence(2, 3)
    endOf = (nodeId) => (nodeId === 3 ? 9n : 5n)
    start()
    await advanceTime(electionWaitMs)
    expect(leaders()).toEqual([3, 3])
    expect(cluster.records).toContainEqual(
      expect.objectContaining({ type: 'uncleanElection', leader: 3, isManual: false }),
    )
    expect(commands).toMatchObject([{ type: 'electLeaders', kind: 'unclean', isManual: false }])
  })

  it('when a candidate replica is unfenced', async () => {
    createOfflineTopic(1)
    start()
    await advanceTime(10 * electionWaitMs)
    expect(querySizes).toEqual([])
    commit(() => cluster.unfence(3))
    await advanceTime(electionWaitMs)
    expect(leaders()).toEqual([3])
  })

  it('when the last complete replica is fenced', async () => {
    createOfflineTopic(1)
    cluster.unfence(1, 2)
    start()
    await advanceTime(10 * electionWaitMs)
    expect(leaders()).toEqual([1])
    commit(() => cluster.fence(1))
    await advanceTime(electionWaitMs)
    expect(leaders()).toEqual([2])
  })

  it('when it is enabled for the topic', async () => {
    createOfflineTopic(1, {})
    cluster.unfence(2)
    start()
    await advanceTime(10 * electionWaitMs)
    expect([querySizes, leaders()]).toEqual([[], [-1]])
    commit(() => setUncleanElection('true'))
    await advanceTime(electionWaitMs)
    expect(leaders()).toEqual([2])
  })

  it('again for changes that arrive during a query', async () => {
    createOfflineTopic(1)
    cluster.unfence(2)
    endOf = (nodeId) => (nodeId === 3 ? 1n : undefined)
    start()
    beforeResponse = () => {
      beforeResponse = () => {}
      commit(() => cluster.unfence(3))
    }
    // Shorter than the retry backoff for unresponsive replicas.
    await advanceTime(2 * electionWaitMs)
    expect(leaders()).toEqual([3])
  })
})

describe('the election delay', () => {
  it('lets a complete replica return shortly after an incomplete one', async () => {
    createOfflineTopic(1)
    start()
    await advanceTime(200)
    commit(() => cluster.unfence(2))
    await advanceTime(200)
    commit(() => cluster.unfence(1))
    await advanceTime(electionWaitMs)
    expect(leaders()).toEqual([1])
    expect(querySizes).toEqual([])
  })

  it('is not extended by further changes', async () => {
    createOfflineTopic(1)
    start()
    for (let round = 0; round < 20; round++) {
      await advanceTime(100)
      if (leaders()?.[0] === -1) cluster.unfence(2)
      elections.onMetadataApplied([{ type: 'partition', ...cluster.partition, leader: -1 }])
    }
    expect(leaders()).toEqual([2])
  })
})

describe('unclean election does not', () => {
  it('proceed if a complete replica returns first', async () => {
    createOfflineTopic(1)
    cluster.unfence(2)
    start()
    beforeSubmit = () => cluster.unfence(1)
    await advanceTime(electionWaitMs)
    expect(leaders()).toEqual([1])
    expect(cluster.partition.isRecovering).toBe(false)
  })

  it('proceed if it is disabled before the command runs', async () => {
    createOfflineTopic(1)
    cluster.unfence(2)
    start()
    beforeSubmit = () => setUncleanElection('false')
    await advanceTime(10 * electionWaitMs)
    expect(leaders()).toEqual([-1])
    // The query is not repeated.
    expect(querySizes).toEqual([1])
  })

  it('submit a command if no replica responds, but retries after a backoff', async () => {
    createOfflineTopic(1)
    cluster.unfence(2)
    endOf = () => undefined
    start()
    await advanceTime(3_000)
    expect(commands).toEqual([])
    expect(querySizes.length).toBeLessThanOrEqual(3)
    endOf = () => 7n
    await advanceTime(2_000)
    expect(leaders()).toEqual([2])
  })

  it('query fenced brokers', async () => {
    createOfflineTopic(1)
    cluster.unfence(3)
    start()
    await advanceTime(electionWaitMs)
    expect(queries.map(({ replicas }) => replicas)).toEqual([[3]])
  })

  it('continue after stop()', async () => {
    createOfflineTopic(1)
    cluster.unfence(2)
    start()
    beforeResponse = () => elections.stop()
    await advanceTime(10 * electionWaitMs)
    expect([querySizes, commands, leaders()]).toEqual([[1], [], [-1]])
    commit(() => cluster.unfence(3))
    await advanceTime(10 * electionWaitMs)
    expect(querySizes).toEqual([1])
  })

  it('give up after an aborted controller leadership transfer', async () => {
    createOfflineTopic(1)
    cluster.unfence(2)
    start()
    beforeSubmit = () => {
      beforeSubmit = () => {}
      throw new ConsensusError('NOT_LEADER', 'Leadership transfer in progress')
    }
    await advanceTime(5_000)
    expect(leaders()).toEqual([2])
  })
})

describe('thousands of partitions', () => {
  const partitionCount = 1_200

  it('are queried and elected in batches', async () => {
    createOfflineTopic(partitionCount)
    cluster.unfence(2, 3)
    start()
    await advanceTime(electionWaitMs)
    expect(querySizes).toEqual([500, 500, 200])
    expect(commands.map((command) => 'partitions' in command && command.partitions.length)).toEqual(
      [500, 500, 200],
    )
    expect(leaders()?.every((leader) => leader === 2)).toBe(true)
  })

  it('stop waiting for an unresponsive broker once it is fenced', async () => {
    createOfflineTopic(partitionCount)
    cluster.unfence(2, 3)
    endOf = (nodeId) => (nodeId === 2 ? undefined : 5n)
    start()
    beforeResponse = () => {
      beforeResponse = () => {}
      cluster.fence(2)
    }
    await advanceTime(electionWaitMs)
    expect(querySizes).toEqual([500, 500, 200])
    expect(queries.filter(({ replicas }) => replicas.includes(2))).toHaveLength(500)
    expect(leaders()?.every((leader) => leader === 3)).toBe(true)
  })

  it.each([1_500, 3_000])('are not searched again for each batch of %i', async (count) => {
    createOfflineTopic(count)
    cluster.unfence(2)
    endOf = () => undefined
    using lookups = vi.spyOn(cluster.image.brokers, 'get')
    const lookupsPerBatch = new Set<number>()
    beforeResponse = () => {
      lookupsPerBatch.add(lookups.mock.calls.length)
      lookups.mockClear()
    }
    start()
    await advanceTime(electionWaitMs)
    expect([...lookupsPerBatch]).toEqual([500 * 3])
  })

  it('without candidates are retried only after a backoff', async () => {
    createOfflineTopic(partitionCount)
    cluster.unfence(2)
    endOf = () => undefined
    start()
    await advanceTime(1_000)
    expect(querySizes).toEqual([500, 500, 200])
  })
})
