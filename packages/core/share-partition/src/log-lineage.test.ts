import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { commonEndOffset, lineageOf } from './log-lineage.ts'

/** A log is the leader epoch of each of its records. */
type Log = readonly number[]

function commonEnd(stored: Log, log: Log): number {
  const epochs = [...new Set(stored)].map((epoch) => ({
    epoch,
    startOffset: BigInt(stored.indexOf(epoch)),
  }))
  const endOffset = BigInt(stored.length)
  const lineage = lineageOf(endOffset, { epochs, leaderEpoch: 100 })
  const endOfEpoch = (epoch: number) => {
    const index = log.findLastIndex((own) => own <= epoch)
    return { epoch: log[index] ?? epoch, endOffset: BigInt(index + 1) }
  }
  return Number(commonEndOffset(endOffset, lineage, endOfEpoch))
}

it('finds the common prefix of any two logs that unclean elections can produce', async () => {
  const election = fc.record({ parent: fc.nat(), length: fc.nat(12), appended: fc.nat(3) })
  const elections = fc.array(election, { maxLength: 8 })
  await fc.assert(
    fc.property(elections, fc.nat(), fc.nat(12), (steps, choice, finished) => {
      const logs: Log[] = [[]]
      for (const [epoch, { parent, length, appended }] of steps.entries()) {
        const prefix = (logs[parent % logs.length] as Log).slice(0, length)
        logs.push([...prefix, ...Array<number>(appended).fill(epoch)])
      }
      const stored = (logs[choice % logs.length] as Log).slice(0, finished)
      const log = logs.at(-1) as Log
      const difference = stored.findIndex((epoch, offset) => log[offset] !== epoch)
      expect(commonEnd(stored, log)).toBe(difference < 0 ? stored.length : difference)
    }),
    { numRuns: 2_000 },
  )
})

it('trusts no offset of a log that lacks all the stored epochs', () => {
  const stored = Array.from({ length: 12 }, (_, epoch) => epoch)
  expect(commonEnd(stored, [0, 0, 0, 0, 0, 20])).toBe(0)
})

it('keeps the offsets of records that retention has removed', () => {
  const lineage = lineageOf(9n, { epochs: [{ epoch: 4, startOffset: 9n }], leaderEpoch: 4 })
  expect(commonEndOffset(9n, lineage, () => ({ epoch: 2, endOffset: 9n }))).toBe(9n)
  expect(commonEndOffset(9n, lineage, () => ({ epoch: 2, endOffset: 5n }))).toBe(5n)
})
