import { expect, it, onTestFinished, vi } from 'vitest'
import { PartitionReplica } from './partition-replica.ts'
import { simulatePartition } from './partition-simulation.ts'

it('delivers each subscription to a leader at most once', async () => {
  const handleSubscribe = vi.spyOn(PartitionReplica.prototype, 'handleSubscribe')
  onTestFinished(() => handleSubscribe.mockRestore())
  for (let seed = 1; seed <= 30; seed++) await simulatePartition(seed)
  const delivered = handleSubscribe.mock.calls.map(([message]) => message)
  expect(delivered.length).toBeGreaterThan(0)
  expect(new Set(delivered).size).toBe(delivered.length)
})
