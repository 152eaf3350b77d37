import type { Clock } from '@naru/base'
import { type Client, NaruError } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { fetchClusterState, fetchStorage, listSettledTopics } from './cluster-state.ts'
import { healthChecks, healthSummary } from './health-checks.ts'

const kafka = kafkaErrors.CLUSTER_AUTHORIZATION_FAILED

it.each([
  ['is unknown if it is denied', new NaruError('NARU_BROKER', 'Denied', { kafka }), false],
  ['is unknown without a gRPC listener', new NaruError('NARU_UNSUPPORTED', 'No gRPC'), false],
  ['fails without a response', new NaruError('NARU_TIMEOUT', 'No response'), true],
])('the check of tiered storage %s', async (_, error, isFailure) => {
  const client = { admin: { storage: { status: () => Promise.reject(error) } } }
  expect(await fetchStorage(client as unknown as Client)).toMatchObject({ isFailure })
})

it.each([
  ['waits for the leader of a new partition', { leaderEpoch: 0, leaderless: 2 }, 1],
  ['reports a new partition that gets no leader', { leaderEpoch: 0, leaderless: Infinity }, -1],
  ['reports a lost leader at once', { leaderEpoch: 1, leaderless: 1 }, -1],
])('the list of topics %s', async (_, { leaderEpoch, leaderless }, leader) => {
  let calls = 0
  const listTopics = async () => [
    { partitions: [{ leader: calls++ < leaderless ? -1 : 1, leaderEpoch }] },
  ]
  const setTimer = (_delayMs: number, callback: () => void) => {
    queueMicrotask(callback)
    return { cancel() {} }
  }
  const client = { admin: { listTopics } } as unknown as Client
  expect(await listSettledTopics(client, { setTimer } as Clock)).toMatchObject([
    { partitions: [{ leader }] },
  ])
})

it.each([
  ['is unhealthy until it registers', 'naru.version', [], /^Unhealthy: .*not registered yet: 3\)$/],
  ['is healthy as a dedicated controller', 'naru.version', [3], /^Healthy/],
  ['is healthy in Apache Kafka', 'metadata.version', [], /^Healthy/],
])('a voter that is not a listed broker %s', async (_, feature, controllerIds, summary) => {
  const progress = { logEnd: 1n, lastContactMs: 1_000, caughtUpMs: 1_000 }
  const cluster = {
    quorum: async () => ({
      leader: 1,
      highWatermark: 1n,
      voters: [1, 2, 3].map((nodeId) => ({ nodeId, ...progress })),
      observers: [],
      impairedVoters: [],
      soleRoles: controllerIds.map((nodeId) => ({ nodeId, role: 'controller' })),
      nodes: [],
    }),
    describe: async () => ({ brokers: [1, 2].map((nodeId) => ({ nodeId, isFenced: false })) }),
    features: async () => [{ feature }],
  }
  const admin = { cluster, listTopics: async () => [], partitions: { withAdding: async () => [] } }
  const state = await fetchClusterState({ admin } as unknown as Client)
  expect(healthSummary(healthChecks(state))).toMatch(summary)
})
