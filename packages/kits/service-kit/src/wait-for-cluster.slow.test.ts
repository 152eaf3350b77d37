import { NaruError } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { systemClock as clock } from '@naru/platform'
import { expect, it, vi } from 'vitest'
import { waitForCluster } from './wait-for-cluster.ts'

const timeout = new NaruError('NARU_TIMEOUT', 'no response')
const rejection = (name: keyof typeof kafkaErrors) =>
  new NaruError('NARU_BROKER', name, { kafka: kafkaErrors[name] })
const failingOnce = (error: Error) => vi.fn().mockRejectedValueOnce(error).mockResolvedValue('up')

it.each([
  timeout,
  new NaruError('NARU_UNREACHABLE', 'refused'),
  rejection('COORDINATOR_NOT_AVAILABLE'),
  rejection('REPLICA_NOT_AVAILABLE'),
  rejection('INVALID_REPLICATION_FACTOR'),
  new Error('a wrapped timeout', { cause: timeout }),
  new SuppressedError(new Error('cleanup'), timeout, 'a timeout and a failed cleanup'),
])('starts again after $message', async (error) => {
  const onWaiting = vi.fn()
  expect(await waitForCluster(failingOnce(error), { clock, onWaiting })).toBe('up')
  expect(onWaiting).toHaveBeenCalledExactlyOnceWith(expect.any(NaruError))
})

it.each([
  new NaruError('NARU_AUTHENTICATION', 'a wrong password'),
  new NaruError('NARU_NOT_KAFKA', 'an HTTP server', { cause: timeout }),
  rejection('TOPIC_AUTHORIZATION_FAILED'),
  new Error('EADDRINUSE'),
])('fails at once after $message', async (error) => {
  await expect(waitForCluster(failingOnce(error), { clock, onWaiting() {} })).rejects.toBe(error)
})
