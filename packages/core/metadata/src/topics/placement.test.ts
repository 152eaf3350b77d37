import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { placeReplicas } from './placement.ts'

const brokersIn = (racks: readonly (string | null)[]) =>
  racks.map((rack, nodeId) => ({ nodeId, rack, hostId: null, shardId: 0 }))

/** The occurrences of each distinct value. */
const countsOf = (values: readonly unknown[]) =>
  [...Map.groupBy(values, (value) => value).values()].map(({ length }) => length)

const seed = fc.nat({ max: 1000 })

it('spans as many racks as possible, even if their sizes differ', async () => {
  const layout = fc.array(fc.constantFrom('a', 'b', 'c', null), { minLength: 1, maxLength: 9 })
  await fc.assert(
    fc.property(layout, seed, seed, (racks, factor, start) => {
      const replicationFactor = 1 + (factor % racks.length)
      const options = { firstPartition: 0, count: 30, replicationFactor, start }
      for (const replicas of placeReplicas(brokersIn(racks), options)) {
        expect(countsOf(replicas)).toEqual(Array(replicationFactor).fill(1))
        const spanned = new Set(replicas.map((nodeId) => racks[nodeId]))
        expect(spanned.size).toBe(Math.min(replicationFactor, new Set(racks).size))
      }
    }),
  )
})

it('balances leaders and replicas exactly if the racks are equal', async () => {
  const size = fc.integer({ min: 1, max: 4 })
  await fc.assert(
    fc.property(size, size, size, seed, seed, (rackCount, perRack, rounds, factor, start) => {
      const total = rackCount * perRack
      const racks = Array.from({ length: total }, (_, id) => `rack-${Math.floor(id / perRack)}`)
      const replicationFactor = 1 + (factor % total)
      const options = { firstPartition: 0, count: rounds * total, replicationFactor, start }
      const placed = placeReplicas(brokersIn(racks), options)
      expect(countsOf(placed.map(([leader]) => leader))).toEqual(Array(total).fill(rounds))
      expect(countsOf(placed.flat())).toEqual(Array(total).fill(rounds * replicationFactor))
    }),
  )
})

it('balances the replicas as far as the racks allow, if their sizes differ', async () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 6 }), { minLength: 2, maxLength: 5 })
  await fc.assert(
    fc.property(
      sizes,
      fc.integer({ min: 2, max: 3 }),
      fc.boolean(),
      (sizes, factor, isOneTopic) => {
        const racks = sizes.flatMap((size, rack) => Array<string>(size).fill(`rack-${rack}`))
        const replicationFactor = Math.min(factor, sizes.length)
        const total = 60 * racks.length
        const place = (start: number, count: number) =>
          placeReplicas(brokersIn(racks), { firstPartition: 0, count, replicationFactor, start })
        const placed = isOneTopic
          ? place(0, total)
          : Array.from({ length: total }, (_, start) => place(start, 1)).flat()
        // A rack holds at most one replica per partition, and the smaller racks share the rest.
        const lowerBounds = sizes.toSorted().map((_, index, sorted) => {
          const smallest = sorted.slice(0, index + 1)
          const replicas = total * (replicationFactor - (sizes.length - smallest.length))
          return replicas / smallest.reduce((sum, size) => sum + size)
        })
        expect(Math.max(...countsOf(placed.flat()))).toBeLessThan(1.03 * Math.max(...lowerBounds))
        expect(countsOf(placed.map(([leader]) => leader))).toEqual(racks.map(() => 60))
      },
    ),
  )
})

it.each([
  { topics: 1, count: 40 },
  { topics: 40, count: 1 },
])('spreads the leaders of a failed broker over all others: %o', ({ topics, count }) => {
  const brokers = brokersIn(Array(5).fill(null))
  const placed = Array.from({ length: topics }, (_, start) =>
    placeReplicas(brokers, { firstPartition: 0, count, replicationFactor: 3, start }),
  ).flat()
  const successors = placed.filter(([leader]) => leader === 0).map(([, next]) => next)
  expect(countsOf(successors)).toEqual([2, 2, 2, 2])
})
