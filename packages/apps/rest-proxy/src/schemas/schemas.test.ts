import { systemClock } from '@naru/platform'
import { SchemaRegistryClient } from '@naru/serdes'
import { expect, it, vi } from 'vitest'
import { Schemas } from './schemas.ts'

it('limits the schemas that load at a time', async () => {
  using getSchema = vi.spyOn(SchemaRegistryClient.prototype, 'getSchema')
  getSchema.mockRejectedValue(new Error('unavailable'))
  using schemas = new Schemas('http://registry.invalid', { clock: systemClock, fetch })
  const loads = await Promise.allSettled(Array.from({ length: 65 }, (_, id) => schemas.codec(id)))
  expect(loads.at(-1)).toMatchObject({ reason: { code: 'NARU_OVERLOADED' } })
  await expect(schemas.codec(65)).rejects.toThrow('unavailable')
})
