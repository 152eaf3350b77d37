import { TimeSlicer } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import type { MetadataImage } from '@naru/metadata'
import { expect, it, vi } from 'vitest'
import { Samples } from '../samples.ts'
import { collectTiering, type TieringSources } from './tiering-gauges.ts'

it.each([50, 500])('a scrape may pause after each of %i tiered partitions', async (count) => {
  const ok = { state: 'ok' }
  const status = { ...ok, topic: 't', partition: 0, remoteBytes: 1n, lagBytes: 1n, lagMs: 1n }
  const sources = {
    storageAdmin: {
      store: ok,
      deletions: ok,
      backups: async () => ok,
      ledPartitions: async () => Array(count).fill(status),
    },
    tiering: {
      remoteLogs: { cache: { usedBytes: 0 }, traffic: async () => new Map() },
      traffic: { quotas: {}, requests: () => [] },
    },
  } as unknown as TieringSources
  const samples = new Samples(10)
  const add = vi.spyOn(samples, 'add')
  const addsPerStep: number[] = []
  const slicer = new TimeSlicer(new SimulatedClock())
  vi.spyOn(slicer, 'shouldYield').mockReturnValue(true)
  vi.spyOn(slicer, 'yield').mockImplementation(async () => {
    addsPerStep.push(add.mock.calls.length)
    add.mockClear()
  })
  await collectTiering(samples, sources, { image: {} as MetadataImage, slicer })
  expect(addsPerStep).toEqual([0, ...Array(count - 1).fill(3)])
  expect(add).toHaveBeenCalledWith('naru_remote_logs', ok, count)
})
