import { expect, it } from 'vitest'
import { lagsOf } from './group-lag.ts'

it('reports unknown lag, not zero, for a topic with an offline partition', () => {
  const online = { topic: 'orders', partition: 0, committed: 5n, end: 5n, lag: 0n }
  const offline = { ...online, partition: 1, end: undefined, lag: undefined }
  const rows = lagsOf('billing', [online, offline, { ...online, topic: 'refunds' }])
  expect(rows.map(({ lag }) => lag)).toEqual([undefined, 0n])
})
