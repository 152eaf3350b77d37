import fc from 'fast-check'
import { expect, it } from 'vitest'
import { placeReplicas } from './placement.ts'

const brokersIn = (racks: readonly (string | null)[]) =>
  racks.map((rack, nodeId) => ({ nodeId, rack }))

/** The occurrences of each distinct value. */
const countsOf = (values: readonly unknown[]) =>
  [...Map.groupBy(values, (value) => value).values()].map(({ length }) => length)

const seed = fc.nat({ max: 1000 })

it('spans as many racks as possible, even if their sizes differ', () => {
  const layout = fc.array(fc.constantFrom('a', 'b', 'c', null), { minLength: 1, maxLength: 9 })
  fc.assert(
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

it('balances leaders and replicas exactly if the racks are equal', () => {
  const size = fc.integer({ min: 1, max: 4 })
  fc.assert(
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
