import { setImmediate } from 'node:timers/promises'
import type { File } from '@naru/base'
import { expect, it } from 'vitest'
import { JournalWindow } from './journal-window.ts'

const pageBytes = 4096
const pagesPerFile = 64
/** Every page has distinct content. */
const content = Buffer.concat(
  Array.from({ length: pagesPerFile }, (_, page) => Buffer.alloc(pageBytes, page + 1)),
)

const file = {
  async read(target, position) {
    await setImmediate()
    return content.copy(target, 0, position)
  },
} as Pick<File, 'read'> as File

const contentAt = (position: number, bytes: number) => content.subarray(position, position + bytes)

it('returns complete rounds that stay valid until beforeReuse', async () => {
  const liveRounds = new Map<number, Buffer>()
  let overwritten = 0
  const window = new JournalWindow(content.length, async () => {
    for (const [position, round] of liveRounds) {
      if (!round.equals(contentAt(position, round.length))) overwritten++
    }
    liveRounds.clear()
  })
  // Rounds span one to seven pages, so that many cross a chunk boundary.
  for (let position = 0, count = 1; position < content.length; count = (count % 7) + 1) {
    const round = await window.read(file, position, { bytes: count * pageBytes })
    expect(round).toEqual(contentAt(position, count * pageBytes))
    liveRounds.set(position, round)
    position += round.length
  }
  expect(overwritten).toBe(0)
})

it('seeks backward and across files', async () => {
  const window = new JournalWindow(content.length, async () => {})
  const other = { ...file }
  for (const page of [0, 20, 3, 63, 40]) {
    for (const source of [file, other]) {
      const result = await window.read(source, page * pageBytes, { bytes: pageBytes })
      expect(result).toEqual(contentAt(page * pageBytes, pageBytes))
    }
  }
})
