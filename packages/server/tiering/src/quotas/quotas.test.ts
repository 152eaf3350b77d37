import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { expect, it } from 'vitest'
import { RemoteQuota } from './remote-quota.ts'
import { throttleUploads } from './throttled-store.ts'

function setUp(rate: number) {
  const clock = new SimulatedClock()
  const bucket = new SimulatedObjectStore(clock, new SeededRandom(1))
  const quota = new RemoteQuota(clock)
  quota.setRate(rate)
  const sent: string[] = []
  bucket.fault = ({ key }) => void sent.push(key)
  const store = throttleUploads(bucket.connect(), quota)
  const upload = (key: string) => store.put(key, [Buffer.alloc(600), Buffer.alloc(400)])
  return { clock, quota, sent, store, upload }
}

it.each([200, 1_000, 5_000])('uploads %i bytes per second, in order', async (rate) => {
  const { clock, quota, sent, upload } = setUp(rate)
  const keys = Array.from({ length: 200 }, (_, index) => `${index}.segment`)
  const startMs = clock.monotonic()
  await clock.drive(Promise.all(keys.map(upload)))
  const elapsedMs = clock.monotonic() - startMs
  expect(200_000_000 / elapsedMs / rate).toBeCloseTo(1, 1)
  expect(quota.throttledMs / elapsedMs).toBeCloseTo(1, 1)
  expect([sent, quota.isThrottling]).toEqual([keys, false])
})

it('writes manifests and pages past waiting uploads, which a higher quota releases', async () => {
  const { clock, quota, sent, store, upload } = setUp(1)
  const uploads = [upload('0.segment'), upload('1.segment')]
  await clock.drive(upload('0.page'))
  await clock.drive(store.replace('manifest', Buffer.alloc(1_000), undefined))
  expect([sent, quota.isThrottling]).toEqual([['0.segment', '0.page', 'manifest'], true])
  quota.setRate(Number.POSITIVE_INFINITY)
  expect([sent.at(-1), quota.isThrottling]).toEqual(['1.segment', false])
  await clock.drive(Promise.all(uploads))
})
