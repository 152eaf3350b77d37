// The scaling commands read the cluster in several requests, between which it may change.
import type { Admin } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { expect, it, vi } from 'vitest'
import { fetchClusterLoad } from './cluster-load.ts'
import { drain, fetchVoterPlan, handOverVotes, unregisterWhenStopped } from './decommission.ts'
import { cancelMoves, finishMoves } from './moves.ts'
import { planMoves } from './planner/plan.ts'

vi.mock('./retry.ts', () => ({
  metadataDelayMs: 0,
  nextPoll: async () => {},
  withRetries: (step: () => unknown) => step(),
  findPersistent: (find: () => unknown) => find(),
}))

const id = { topic: 'orders', partition: 0 }
/** Replaces broker 1 with broker 4, and has copied everything. */
const move = {
  ...id,
  replicas: [1, 2, 3],
  target: [4, 2, 3],
  adding: [4],
  removing: [1],
  totalBytes: 9,
  copiedBytes: 9,
}

/** Brokers 1 to 4 with one partition. Tests change `state` to act as the brokers. */
function setUp(replicas: number[]) {
  const state = { replicas, leader: 2, fenced: [] as number[] }
  const brokers = () =>
    [1, 2, 3, 4].map((nodeId) => ({
      nodeId,
      rack: null,
      hostId: null,
      shardId: 0,
      isFenced: state.fenced.includes(nodeId),
    }))
  const partitions = {
    list: async () => [{ ...id, ...state, isr: state.replicas, adding: [], removing: [] }],
    reassignments: vi.fn(async (): Promise<(typeof move)[]> => []),
    reassignAll: vi.fn(async (_: readonly { replicas?: number[] }[]) => []),
    elect: async () => [],
  }
  const cluster = {
    describe: async () => ({ brokers: brokers() }),
    logDirectories: async () => [],
    unregisterBroker: vi.fn(async () => {}),
  }
  const admin = { partitions, cluster, configs: { describe: async () => [] } } as unknown as Admin
  const requested = () => partitions.reassignAll.mock.calls.flat(2).map((entry) => entry.replicas)
  return { admin, state, partitions, cluster, requested }
}

it('plans from the target of a move that ends while the cluster is read', async () => {
  const { admin, state, partitions } = setUp([4, 2, 3, 1])
  const { list } = partitions
  partitions.reassignments.mockResolvedValue([move])
  partitions.list = () =>
    list().finally(() => {
      state.replicas = move.target
      partitions.reassignments.mockResolvedValue([])
    })
  expect((await fetchClusterLoad(admin)).partitions).toMatchObject([{ replicas: move.target }])
})

it('does not reassign to the union of replicas that a cancelled move still shows', async () => {
  const { admin, requested } = setUp([4, 2, 3, 1])
  await cancelMoves(admin, [move])
  expect(requested()).toEqual([undefined])
})

it('fails a change of the replication factor that another move has replaced', async () => {
  const { admin, partitions } = setUp(move.target)
  partitions.reassignments.mockResolvedValueOnce([move])
  const goal = { kind: 'replicationFactor', topic: id.topic, factor: 4 } as const
  const moves = [{ ...id, before: [1, 2, 3], after: [1, 2, 3, 4], copies: 1, copyBytes: 9 }]
  await expect(finishMoves(admin, { goal, moves }, () => {})).rejects.toThrow('or replaced')
})

it('fails a change of the replication factor if the topic was deleted', async () => {
  const { admin, partitions } = setUp(move.target)
  partitions.list = async () => []
  const goal = { kind: 'replicationFactor', topic: id.topic, factor: 4 } as const
  await expect(finishMoves(admin, { goal, moves: [] }, () => {})).rejects.toThrow('was deleted')
})

it('drains again if a concurrent decommission has overwritten a move', async () => {
  const { admin, state } = setUp([1, 2])
  Object.assign(admin, { logDirectories: { cordonAll: async () => {} } })
  const plan = async () =>
    planMoves(await fetchClusterLoad(admin), { kind: 'decommission', nodeIds: [1] })
  const outcomes = [
    [1, 3],
    [4, 3],
  ]
  const execute = async () => {
    state.replicas = outcomes.shift() ?? []
    return true
  }
  await drain(admin, { plan, execute }, [1])
  expect(state.replicas).toEqual([4, 3])
})

it('names a fenced broker that keeps a copied move below the minimum ISR', async () => {
  const { admin, state, partitions } = setUp(move.target)
  state.fenced = [1, 3]
  partitions.reassignments.mockResolvedValueOnce([move])
  const onProgress = vi.fn()
  await finishMoves(admin, { goal: { kind: 'rebalance' }, moves: [] }, onProgress)
  expect(onProgress).toHaveBeenCalledWith({
    ongoing: [move],
    awaitedBrokers: [{ nodeId: 3, outage: 'fenced' }],
  })
})

it('does not unregister a broker that received a replica before it stopped', async () => {
  const { admin, state, cluster } = setUp([2])
  const onWait = () => Object.assign(state, { replicas: [4], fenced: [4] })
  await expect(unregisterWhenStopped(admin, [4], onWait)).rejects.toThrow('still has a replica')
  expect(cluster.unregisterBroker).not.toHaveBeenCalled()
})

/** Hands over the votes of brokers 1 and 2 in two commands that run in lockstep. */
async function handOverConcurrently(voterIds: number[], brokerCount: number, dead: number[] = []) {
  const voters = new Set(voterIds)
  const nodes = Array.from({ length: brokerCount }, (_, index) => {
    return {
      nodeId: index + 1,
      rack: null,
      hostId: null,
      shardId: 0,
      isFenced: dead.includes(index + 1),
    }
  })
  const cordoned: string[] = []
  const cluster = {
    describe: async () => ({ brokers: nodes }),
    quorum: async () => ({
      voters: nodes.filter(({ nodeId }) => voters.has(nodeId)),
      impairedVoters: [],
      soleRoles: [],
      observers: nodes.filter(({ nodeId }) => !voters.has(nodeId)),
    }),
    addVoter: async ({ nodeId }: { nodeId: number }) => {
      if (voters.has(nodeId)) throw brokerError(kafkaErrors.DUPLICATE_VOTER, 'add voter')
      voters.add(nodeId)
    },
    removeVoter: async ({ nodeId }: { nodeId: number }) => voters.delete(nodeId),
  }
  const describe = async ({ name }: { name: string }) =>
    cordoned.includes(name) ? [{ value: '*' }] : []
  const admin = { cluster, configs: { describe } } as unknown as Admin
  const plans = await Promise.all([1, 2].map((nodeId) => fetchVoterPlan(admin, [nodeId])))
  cordoned.push('1', '2')
  const results = await Promise.allSettled(
    plans.map((plan, index) => handOverVotes(admin, [index + 1], plan)),
  )
  const errors = results.flatMap((result) => ('reason' in result ? result.reason.message : []))
  return { voters: [...voters].sort(), errors }
}

it('keeps the size of the quorum when two voters are decommissioned at once', async () => {
  expect(await handOverConcurrently([1, 2, 3], 6)).toEqual({ voters: [3, 4, 5], errors: [] })
  expect(await handOverConcurrently([1, 2, 3, 4, 5], 7, [1, 2])).toEqual({
    voters: [3, 4, 5, 6, 7],
    errors: [],
  })
})

it('stops one of two decommissions that were planned with the same successor', async () => {
  expect(await handOverConcurrently([1, 2, 3], 4)).toEqual({
    voters: [2, 3, 4],
    errors: [expect.stringContaining('would shrink to 2 voters instead of keeping 3')],
  })
})
