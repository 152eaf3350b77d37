import { type Client, NaruError } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { fetchStorage } from './cluster-state.ts'

const kafka = kafkaErrors.CLUSTER_AUTHORIZATION_FAILED

it.each([
  ['is unknown if it is denied', new NaruError('NARU_BROKER', 'Denied', { kafka }), false],
  ['is unknown without a gRPC listener', new NaruError('NARU_UNSUPPORTED', 'No gRPC'), false],
  ['fails without a response', new NaruError('NARU_TIMEOUT', 'No response'), true],
])('the check of tiered storage %s', async (_, error, isFailure) => {
  const client = { admin: { storage: { status: () => Promise.reject(error) } } }
  expect(await fetchStorage(client as unknown as Client)).toMatchObject({ isFailure })
})
