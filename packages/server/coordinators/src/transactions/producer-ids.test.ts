import type { MetadataRuntime } from '@naru/consensus'
import { emptyImage } from '@naru/metadata'
import { expect, it } from 'vitest'
import { ProducerIds } from './producer-ids.ts'

it('gives up the block of an earlier history', async () => {
  const image = emptyImage()
  const submit = async () => ({ firstProducerId: image.history?.firstProducerId ?? 0n, count: 9 })
  const ids = new ProducerIds({ image, submit } as unknown as MetadataRuntime)
  expect([await ids.allocate(), ids.take()]).toEqual([0n, 1n])
  const start = { id: 1n, parentId: 0n, cause: 'store-ahead', firstLeaderEpoch: 1 } as const
  image.history = { ...start, firstProducerId: 100n }
  expect([ids.take(), await ids.allocate()]).toEqual([undefined, 100n])
})
