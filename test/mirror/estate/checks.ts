/** Checks the estate by the contents of records alone. Offsets and mirrors play no part. */
import { expect } from 'vitest'
import { type Estate, type KeyValue, outputs } from './estate.ts'

const ascending = (orders: readonly number[]) => orders.toSorted((a, b) => a - b)

/** Expects each of the `committed` orders once, and no other. */
function expectOnce(subject: string, orders: readonly number[], committed: readonly number[]) {
  const [actual, expected] = [new Set(orders), new Set(committed)]
  const faults = {
    lost: [...expected.difference(actual)],
    uncommitted: [...actual.difference(expected)],
    repeated: ascending(orders).filter((order, index, all) => order === all[index - 1]),
  }
  expect(faults, subject).toEqual({ lost: [], uncommitted: [], repeated: [] })
}

/** Also expects the producer's order within each partition. */
export function expectOnceInOrder(
  subject: string,
  orders: readonly number[],
  committed: readonly number[],
): void {
  expectOnce(subject, orders, committed)
  for (const partition of Map.groupBy(orders, (order) => order % 3).values())
    expect(partition, subject).toEqual(ascending(partition))
}

/** The order number with which each value begins. */
export function ordersIn(records: readonly KeyValue[]): number[] {
  return records.map(([, value]) => Number.parseInt(value, 10))
}

/** The last value of each key that has not been deleted. */
export function tableOf(records: readonly KeyValue[]): Map<string, string> {
  return new Map([...new Map(records)].filter(([, value]) => value !== 'null'))
}

/**
 * Expects one output of each stream processor for each order, with the right running count and sum,
 * and the last of them in the Java application's store and changelog.
 */
export async function expectExactTotals(
  estate: Estate,
  bootstrap: string,
  committed: readonly number[],
): Promise<void> {
  const topics = [outputs.totals, outputs.revenue, 'totals-sums-changelog']
  const [totals = [], revenue = [], changelog = []] = await estate.read(bootstrap, topics)
  for (const [subject, records] of Object.entries({ totals, revenue })) {
    expectOnce(subject, ordersIn(records), committed)
    expect(records, subject).toEqual(runningTotals(ordersIn(records)))
  }
  expect(tableOf(await estate.state()), 'store').toEqual(tableOf(totals))
  expect(tableOf(changelog), 'changelog').toEqual(tableOf(totals))
}

function runningTotals(orders: readonly number[]): KeyValue[] {
  const totals = new Map<number, { count: number; sum: number }>()
  return orders.map((order) => {
    const { count, sum } = totals.get(order % 10) ?? { count: 0, sum: 0 }
    totals.set(order % 10, { count: count + 1, sum: sum + order })
    return [String(order % 10), `${order} ${count + 1} ${sum + order}`]
  })
}
