import { expect, it } from 'vitest'
import { TopologyTestDriver } from '../index.ts'
import { SingleTaskBuilder, TaskHarness } from '../testing/task-harness.ts'

const range = (length: number) => Array.from({ length }, (_, index) => index)

it('nested flatMaps keep their order, in steps of bounded size', () => {
  const builder = new SingleTaskBuilder()
  builder
    .stream<string, number>('in')
    .flatMapValues(range)
    .flatMap((key, outer) => range(700 * outer).map((inner) => [key, [outer, inner]] as const))
    .to('out')
  const harness = new TaskHarness(builder.build())
  harness.add('in', ['k', '4'], ['k', '2'])
  for (let before = 0; harness.task.process(1) > 0; before = harness.sent.length)
    expect(harness.sent.length - before).toBeLessThanOrEqual(1000)
  const expected = [4, 2].flatMap(range).flatMap((a) => range(700 * a).map((b) => `[${a},${b}]`))
  expect(harness.values()).toEqual(expected)
})

it('hopping windows see the records of one step in order, however many windows they have', async () => {
  const builder = new SingleTaskBuilder()
  builder
    .stream<string, string>('in')
    .flatMapValues((text) => [...text])
    .groupByKey()
    .windowedBy({ type: 'hopping', sizeMs: 1500, graceMs: 0, advanceMs: 1 })
    .reduce((earlier, later) => earlier + later, { store: 'texts' })
  using driver = new TopologyTestDriver(builder.build())
  await driver.input('in').pipe({ key: 'k', value: 'abc', timestamp: 5000 })
  const windows = await Array.fromAsync(driver.store('texts').fetchAll(0, 5000))
  expect(windows.map(({ value }) => value)).toEqual(Array(1500).fill('abc'))
})

it('a self-join with many matches yields each pair once, in steps of bounded size', () => {
  const builder = new SingleTaskBuilder()
  const input = builder.stream<string, string>('in')
  const side = (tag: string) => input.filter((_, value) => value.includes(tag))
  side('l')
    .join(side('r'), (left, right) => `${left} ${right}`, {
      window: { beforeMs: 9, afterMs: 9, graceMs: 0 },
    })
    .to('out')
  const harness = new TaskHarness(builder.build(), { cacheBytes: 1 << 26 })
  const rights = range(2500).map((index) => `r${index}`)
  harness.add('in', ...[...rights, 'lr'].map((value) => ['k', `"${value}"`, 100] as const))
  for (let before = 0; harness.task.process(1) > 0; before = harness.sent.length)
    expect(harness.sent.length - before).toBeLessThanOrEqual(1000)
  expect(harness.values()).toEqual([...rights, 'lr'].map((right) => `"lr ${right}"`))
})

it('a failure beyond the first step skips only its own result', async () => {
  const builder = new SingleTaskBuilder()
  builder
    .stream<string, number>('in')
    .flatMapValues(function* (length) {
      yield* range(length)
      throw new Error('the iterator fails')
    })
    .peek((_, value) => expect(value).not.toBe(1100))
    .to('out')
  using driver = new TopologyTestDriver(builder.build(), { onError: () => 'continue' })
  await driver.input('in').pipe({ key: 'k', value: 1200 })
  const values = (await driver.output('out').read()).map(({ value }) => value)
  expect([values, driver.metrics.failedRecords]).toEqual([range(1200).toSpliced(1100, 1), 2])
})

it('processing and flushing stop at the end of a time slice', async () => {
  const builder = new SingleTaskBuilder()
  builder.stream<string, number>('in').flatMapValues(range).to('out')
  const slices: number[] = []
  let sliceEnd = 1100
  const slicer = {
    shouldYield: (): boolean => harness.sent.length >= sliceEnd,
    async yield() {
      slices.push(harness.sent.length)
      sliceEnd += 500
    },
  }
  const harness = new TaskHarness(builder.build(), { slicer })
  harness.add('in', ['k', '2000'])
  await harness.commit()
  expect([slices, harness.sent.length]).toEqual([[1100, 1600], 2000])
})
