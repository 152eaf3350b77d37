import { expect, it } from 'vitest'
import { ResidentState, type ResidentStateOptions } from './resident-state.ts'

it.each([10, 1_000])('a load may pause after each of the %i records of an id', async (count) => {
  const records = Array(count).fill({ key: Buffer.alloc(0), value: null })
  let sincePause = 0
  const replaysPerStep: number[] = []
  const options = {
    core: { replay: () => replaysPerStep.push(++sincePause) },
    codec: { decode: () => ({}) },
    log: { logStartOffset: 0n, logEndOffset: 1n },
    checkpoint: {
      freeze: (load: (offset: bigint) => Promise<void>) => load(1n),
      async *list() {
        yield [{ id: 'large' }]
      },
      read: async () => [{ state: { records, lastWriteMs: 5 } }],
    },
    slicer: {
      shouldYield: () => true,
      async yield() {
        sincePause = 0
      },
    },
  } as unknown as ResidentStateOptions<object, never>
  const { lastWrites } = await new ResidentState(options, new AbortController().signal).load()
  expect(replaysPerStep).toEqual(Array(count).fill(1))
  expect(lastWrites).toEqual(new Map([['large', 5]]))
})
