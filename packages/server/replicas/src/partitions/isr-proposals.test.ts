import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import { IsrProposals } from './isr-proposals.ts'
import type { LocalReplica } from './local-replica.ts'

it('a broker defers ISR proposals until it is registered', async () => {
  const clock = new SimulatedClock()
  const membership: { brokerEpoch: bigint | undefined } = { brokerEpoch: undefined }
  const metadata = { membership } as unknown as ConstructorParameters<
    typeof IsrProposals
  >[0]['metadata']
  const proposals = new IsrProposals({ nodeId: 1, metadata, clock, logger: silentLogger })
  let attempts = 0
  const core = { takeProposal: () => void attempts++ }
  proposals.add({ leaderReplica: { core } } as unknown as LocalReplica)
  let steps = 0
  for (; clock.monotonic() < 1_000 && steps < 100; steps++) await clock.step()
  expect(steps).toBeLessThan(100)
  expect(attempts).toBe(0)
  membership.brokerEpoch = 5n
  for (let i = 0; i < 10; i++) await clock.step()
  expect(attempts).toBe(1)
})

it('a rejected proposal is retried with backoff, however often the leader requests it', async () => {
  const clock = new SimulatedClock()
  const attempts: number[] = []
  const metadata = {
    membership: { brokerEpoch: 5n },
    submit: async () => {
      attempts.push(clock.monotonic())
      return { partitions: [] }
    },
  } as unknown as ConstructorParameters<typeof IsrProposals>[0]['metadata']
  const proposals = new IsrProposals({ nodeId: 1, metadata, clock, logger: silentLogger })
  const core = {
    takeProposal: () => ({ partitionEpoch: 1, members: [1], hasFlushed: true, bump: false }),
    onProposalFailed() {},
    isProposalDue: true,
    leaderEpoch: 0,
    registration: { isRecovering: false },
    brokerEpochOf: () => -1n,
  }
  const replica = { leaderReplica: { core, isClosed: false } } as unknown as LocalReplica
  while (clock.monotonic() < 450) {
    proposals.add(replica)
    await clock.step()
  }
  expect(attempts.length).toBeGreaterThan(2)
  for (const [index, atMs] of attempts.slice(1).entries()) {
    expect(atMs - (attempts[index] as number)).toBeGreaterThanOrEqual(100)
  }
})
