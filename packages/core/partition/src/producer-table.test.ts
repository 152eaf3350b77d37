import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { ProducerEntry } from './producer-entry.ts'
import { maxPageBytes } from './producer-page.ts'
import { ProducerTable } from './producer-table.ts'
import { plainEntry, runSteps } from './testing/producers.ts'

/** `stamp` makes every field differ from that of other entries. */
function entryOf(producerId: bigint, batchCount: number, stamp = 0): ProducerEntry {
  const batches = Array.from({ length: batchCount }, (_, index) => ({
    baseSequence: stamp + 2 * index,
    lastSequence: stamp + 2 * index + 1,
    baseOffset: (1n << 60n) + BigInt(stamp + 2 * index),
    lastOffset: (1n << 60n) + BigInt(stamp + 2 * index + 1),
    timestamp: BigInt(index - stamp),
  }))
  return {
    producerId,
    epoch: stamp % 0x8000,
    batches,
    lastTimestamp: BigInt(stamp),
    coordinatorEpoch: stamp - 1,
    transactionFirstOffset: stamp % 3 === 0 ? undefined : BigInt(stamp),
  }
}

function tableOf(producerIds: Iterable<bigint>, batchCount = 1): ProducerTable {
  const table = new ProducerTable()
  for (const producerId of producerIds) table.set(entryOf(producerId, batchCount))
  return table
}

const ascending = (count: number) => Array.from({ length: count }, (_, index) => BigInt(index))

function scattered(count: number): bigint[] {
  return ascending(count).map((id) => BigInt.asIntN(64, id ** 3n * 0x9e3779b97f4a7c15n))
}

const textOf = (entries: Iterable<ProducerEntry>) =>
  JSON.stringify(Array.from(entries, plainEntry), (_, value) =>
    typeof value === 'bigint' ? String(value) : value,
  )

it('behaves like a Map, and its snapshots never change', async () => {
  const operation = fc.oneof(
    fc.record({
      kind: fc.constant('set'),
      firstId: fc.integer({ min: -50, max: 400 }),
      stride: fc.constantFrom(1, -1, 7),
      count: fc.constantFrom(1, 5, 90),
      batchCount: fc.nat(5),
    }),
    fc.record({ kind: fc.constant('delete'), keepEvery: fc.constantFrom(2n, 9n, 1000n) }),
    fc.record({ kind: fc.constantFrom('step', 'snapshot') }),
  )
  const property = fc.property(
    fc.array(operation, { maxLength: 40, size: 'max' }),
    (operations) => {
      const table = new ProducerTable()
      const model = new Map<bigint, ProducerEntry>()
      const sorted = () => [...model.values()].sort((a, b) => Number(a.producerId - b.producerId))
      const snapshots: [Iterable<ProducerEntry>, ProducerEntry[]][] = []
      let deletion = table.deleteWhere(() => false)
      let stamp = 0
      for (const operation of operations) {
        if (operation.kind === 'set') {
          for (let index = 0; index < operation.count; index++) {
            const producerId = BigInt(operation.firstId + index * operation.stride)
            model.set(producerId, entryOf(producerId, operation.batchCount, ++stamp))
            table.set(model.get(producerId)!)
          }
        } else if (operation.kind === 'delete') {
          deletion = table.deleteWhere(
            ({ producerId }) => producerId % operation.keepEvery !== 0n && model.delete(producerId),
          )
          deletion.next()
        } else if (operation.kind === 'step') deletion.next()
        else snapshots.push([table.snapshot(), sorted()])
        expect(table.size).toBe(model.size)
      }
      runSteps(deletion)
      snapshots.push([table.snapshot(), sorted()])
      for (const [actual, expected] of snapshots) expect(textOf(actual)).toBe(textOf(expected))
      const found = ascending(1_800).flatMap((id) => table.get(id - 700n) ?? [])
      expect(textOf(found)).toBe(textOf(sorted()))
    },
  )
  await fc.assert(property, { numRuns: 50 })
})

it('a deletion reaches every entry, although pages split between its steps', () => {
  const table = tableOf(ascending(1_000).map((id) => id * 100n))
  let added = 0n
  for (const _ of table.deleteWhere(({ producerId }) => producerId % 200n === 100n)) {
    for (let count = 0; count < 20; count++) table.set(entryOf(2n * added++ + 1n, 1))
  }
  expect(table.size).toBe(500 + Number(added))
})

describe.each([
  ['ascending', ascending],
  ['descending', (count: number) => ascending(count).reverse()],
  ['scattered', scattered],
])('with %s ids', (_, idsOf) => {
  it('a producer with one batch takes under 80 bytes, also after most have expired', () => {
    const table = tableOf(idsOf(5_000))
    expect(table.allocatedBytes / table.size).toBeLessThan(80)
    runSteps(table.deleteWhere(({ producerId }) => producerId % 10n !== 0n))
    expect(table.allocatedBytes / table.size).toBeLessThan(80)
  })
})

it('a small table allocates only what its entries take', () => {
  expect([0, 1].map((count) => tableOf(ascending(count)).allocatedBytes)).toEqual([0, 56])
})

describe.each([1_000, 16_000])('in a table of %i producers', (count) => {
  const table = tableOf(ascending(count))

  it('a lookup reads fewer than 100 ids', () => {
    const read = vi.spyOn(DataView.prototype, 'getBigInt64')
    onTestFinished(() => read.mockRestore())
    table.get(BigInt(count - 1))
    expect(read.mock.calls.length).toBeLessThan(100)
  })

  it('a snapshot copies nothing, and the next write one page', () => {
    const copy = vi.spyOn(Uint8Array.prototype, 'set')
    onTestFinished(() => copy.mockRestore())
    table.snapshot()
    expect(copy).not.toHaveBeenCalled()
    table.set(entryOf(500n, 1))
    expect(copy).toHaveBeenCalledOnce()
    expect(copy.mock.calls[0]![0].length).toBeLessThanOrEqual(maxPageBytes)
  })

  it('a step of a deletion visits one page', () => {
    let visits = 0
    for (const _ of table.deleteWhere(() => ++visits < 0)) {
      expect(visits).toBeLessThanOrEqual(73)
      visits = 0
    }
    expect(visits).toBeLessThanOrEqual(73)
  })
})
