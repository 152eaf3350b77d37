import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { configKey, emptyImage } from '@naru/metadata'
import { type MirrorState, mirrorStateConfig as name, resourceTypes } from '@naru/model'
import { producerResetMarker } from '@naru/records'
import { expect, it, vi } from 'vitest'
import { Topics, type TopicsOptions } from './topics.ts'

const deletion = [{ name, operation: 'delete', value: null }] as const

/** The broker learns of `state` only when it catches up with the controller. */
function setUp(state: MirrorState) {
  const clock = new SimulatedClock()
  const image = {
    ...emptyImage(),
    topics: new Map([['orders', { partitions: [{}, {}] }]]),
    configs: new Map<string, Map<string, string>>(),
  }
  const isCurrent = vi.fn(async () => {
    image.configs.set(configKey(resourceTypes.topic, 'orders'), new Map([[name, state]]))
    return true
  })
  const submit = vi.fn(async () => ({}))
  const write = vi.fn<TopicsOptions['markers']['write']>(async () => {})
  const metadata = { image, isCurrent, submit } as never
  const topics = new Topics({ metadata, markers: { write }, clock, random: new SeededRandom(1) })
  return { clock, topics, isCurrent, submit, write }
}

it.each<[string, (topics: Topics) => Promise<unknown>]>([
  ['deleted', (topics) => topics.alterConfig('orders', deletion, false)],
  ['replaced', (topics) => topics.replaceConfig('orders', [{ name, value: 'none' }], false)],
])('resets the producers of every partition before the mirror state is %s', async (_, change) => {
  const { topics, submit, write } = setUp('promoting')
  expect(await change(topics)).toBeUndefined()
  const partitions = [0, 1].map((partition) => ({ topic: 'orders', partition }))
  expect(write.mock.calls).toMatchObject([[producerResetMarker, partitions, {}]])
  expect(write).toHaveBeenCalledBefore(submit)
})

it('keeps the topic read-only if a partition does not get its marker', async () => {
  const { clock, topics, submit, write } = setUp('promoting')
  write.mockImplementation(
    (_marker, _partitions, signal) =>
      new Promise((resolve) => signal.addEventListener('abort', () => resolve())),
  )
  const error = await clock.drive(topics.alterConfig('orders', deletion, false))
  expect(error?.name).toBe('REQUEST_TIMED_OUT')
  expect(submit).not.toHaveBeenCalled()
})

it('rejects a promotion if the topic is still mirroring, or its state is unknown', async () => {
  const { topics, isCurrent, submit } = setUp('mirroring')
  isCurrent.mockResolvedValueOnce(false)
  expect((await topics.alterConfig('orders', deletion, false))?.name).toBe('REQUEST_TIMED_OUT')
  expect((await topics.alterConfig('orders', deletion, false))?.name).toBe('INVALID_CONFIG')
  expect(submit).not.toHaveBeenCalled()
})

it('writes no marker for a validation, or for a topic that is already writable', async () => {
  const [promoting, writable] = [setUp('promoting'), setUp('none')]
  expect(await promoting.topics.alterConfig('orders', deletion, true)).toBeUndefined()
  expect(await writable.topics.alterConfig('orders', deletion, false)).toBeUndefined()
  for (const { write } of [promoting, writable]) expect(write).not.toHaveBeenCalled()
})
