import { type Client, NaruError } from '@naru/client'
import { expect, it, vi } from 'vitest'
import { fetchStorage } from './cluster-state.ts'

it('the check of tiered storage fails if it is denied', async () => {
  vi.spyOn(NaruError, 'is').mockReturnValueOnce(true)
  const status = () => Promise.reject({ kafka: { name: 'CLUSTER_AUTHORIZATION_FAILED' } })
  expect(await fetchStorage({ admin: { storage: { status } } } as unknown as Client)).toEqual({
    reason: 'cannot check tiered storage without DESCRIBE on the cluster',
    isFailure: true,
  })
})
