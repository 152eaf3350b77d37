import type { Clock } from '@naru/base'
import { type Client, NaruError } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { fetchStorage, listSettledTopics } from './cluster-state.ts'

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
