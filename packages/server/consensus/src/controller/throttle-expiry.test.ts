import { SimulatedClock } from '@naru/fakes'
import { emptyImage, type MetadataRecord, type PartitionImage, replay } from '@naru/metadata'
import { reassignmentThrottleKey as name, resourceTypes } from '@naru/model'
import { expect, it } from 'vitest'
import { ThrottleExpiry } from './throttle-expiry.ts'

function setUp() {
  const clock = new SimulatedClock()
  const image = emptyImage()
  const partitions: PartitionImage[] = []
  image.topics.set('orders', { topicId: 'id', name: 'orders', partitions })
  const setRate = (value: string | null) => {
    const resource = { resourceType: resourceTypes.broker, resourceName: '' }
    const record: MetadataRecord = { type: 'config', ...resource, name, value }
    replay(image, record)
    expiry.onMetadataApplied([record])
  }
  const expiry = new ThrottleExpiry({ clock, image, submit: async () => setRate(null) })
  const isSetAfter = async (ms: number) => {
    await clock.drive(clock.sleep(ms))
    return image.configs.size > 0
  }
  return { partitions, setRate, isSetAfter }
}

it('keeps the throttle while a reassignment runs, and deletes it afterwards', async () => {
  const { partitions, setRate, isSetAfter } = setUp()
  setRate('100')
  partitions.push({ addingReplicas: [2], removingReplicas: [1] } as unknown as PartitionImage)
  expect(await isSetAfter(60_500)).toBe(true)
  partitions.pop()
  expect(await isSetAfter(10_000)).toBe(false)
})

it('gives a client time to start reassignments after each change of the throttle', async () => {
  const { setRate, isSetAfter } = setUp()
  setRate('100')
  expect(await isSetAfter(9_000)).toBe(true)
  setRate('100')
  expect(await isSetAfter(9_000)).toBe(true)
  expect(await isSetAfter(2_000)).toBe(false)
})
