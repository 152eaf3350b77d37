// ISR expansion and shrinking, and their effect on the high watermark.
import { describe, expect, it } from 'vitest'
import { maxLagMs, TestLeader } from './testing/leader.ts'

/** The ISR is [1, 2], and both replicas are at offset 10. */
function twoInSync(changes: object = {}): TestLeader {
  const test = new TestLeader({ isr: [1, 2], ...changes }, { endOffset: 10n, highWatermark: 10n })
  test.follow(2, 10n)
  return test
}

describe('ISR expansion (D11)', () => {
  it('adds a follower that has reached the high watermark and the epoch start offset', () => {
    const test = twoInSync()
    const third = test.follow(3, 9n)
    expect(test.propose()).toBeUndefined()
    test.acknowledge(third, 10n)
    expect(test.propose()).toMatchObject({ members: [1, 2, 3], bump: false })
    expect(test.leader.brokerEpochOf(3), 'epoch of the subscribing incarnation (KIP-903)').toBe(
      103n,
    )
    expect(test.leader.brokerEpochOf(2), 'already in the ISR').toBe(-1n)
  })

  it('excludes a follower past the epoch start offset but below the high watermark', () => {
    const test = twoInSync()
    const second = test.leader.followers.get(2)
    test.write(20n)
    if (second !== undefined) test.acknowledge(second, 20n)
    expect(test.leader.highWatermark).toBe(20n)
    test.follow(3, 15n)
    expect(test.propose()).toBeUndefined()
  })

  it('excludes a follower past the high watermark but below the epoch start offset', () => {
    // KAFKA testFollowerDoesNotJoinISRUntilCaughtUpToOffsetWithinCurrentLeaderEpoch
    const test = new TestLeader({}, { endOffset: 10n, highWatermark: 3n })
    const third = test.follow(3, 5n)
    // A follower that was never in this epoch's ISR would also be excluded for its lag.
    test.updateRegistration({ isr: [1, 2] })
    expect(test.propose()).toBeUndefined()
    test.acknowledge(third, 10n)
    expect(test.propose()?.members).toEqual([1, 2, 3])
  })

  it('uses the flushed offset if acknowledgements require a flush', () => {
    const test = twoInSync()
    const third = test.follow(3, 10n, 9n)
    expect(test.propose()).toBeUndefined()
    test.acknowledge(third, 10n)
    expect(test.propose()?.members).toEqual([1, 2, 3])
    const unflushed = twoInSync({ isFlushed: false })
    unflushed.acknowledge(unflushed.follow(3, 10n, 0n), 10n, 0n)
    expect(unflushed.propose()?.members).toEqual([1, 2, 3])
  })

  it('excludes a broker while it is fenced or shutting down (KIP-841)', () => {
    const test = twoInSync()
    test.inactive.add(3)
    test.follow(3, 10n)
    expect(test.propose()).toBeUndefined()
    test.inactive.delete(3)
    test.leader.brokersChanged(0)
    expect(test.propose()?.members).toEqual([1, 2, 3])
  })

  it('requires the registered broker epoch (KIP-903, KAFKA-14617, KAFKA-14139)', () => {
    const test = twoInSync()
    test.follow(3, 10n)
    test.brokerEpochs.set(3, 203n)
    expect(test.propose()).toBeUndefined()
    const ahead = twoInSync()
    ahead.subscribe(ahead.request(3, 10n, { brokerEpoch: 203n }))
    expect(ahead.propose(), 'the leader has not seen the new registration yet').toBeUndefined()
    ahead.brokerEpochs.set(3, 203n)
    ahead.leader.brokersChanged(0)
    expect(ahead.propose()?.members).toEqual([1, 2, 3])
    expect(ahead.leader.brokerEpochOf(3)).toBe(203n)
  })

  it('is retried after a rejection', () => {
    const test = twoInSync()
    test.follow(3, 10n)
    const proposal = test.propose()
    expect(test.leader.isProposalDue, 'one proposal in flight at a time').toBe(false)
    if (proposal !== undefined) test.leader.onProposalFailed(proposal)
    expect(test.leader.isProposalDue).toBe(true)
    expect(test.propose()).toMatchObject({ members: [1, 2, 3], bump: false })
  })
})

describe('high watermark while a follower catches up', () => {
  it('waits for a nearly caught-up follower, so that it can join the ISR under load (D9)', () => {
    const test = twoInSync()
    const second = test.leader.followers.get(2)
    const third = test.follow(3, 5n)
    test.write(20n)
    if (second !== undefined) test.acknowledge(second, 20n)
    expect(test.leader.highWatermark, 'broker 3 has never caught up').toBe(20n)
    test.acknowledge(third, 10n)
    test.write(30n)
    if (second !== undefined) test.acknowledge(second, 30n)
    expect(test.leader.highWatermark, 'broker 3 reached the end offset it subscribed at').toBe(20n)
    test.acknowledge(third, 20n)
    expect(test.propose()?.members).toEqual([1, 2, 3])
  })

  it('does not wait for a follower that is far behind', () => {
    const test = twoInSync()
    const second = test.leader.followers.get(2)
    test.nowMs = maxLagMs + 1
    test.write(1_000n)
    const third = test.follow(3, 0n)
    if (second !== undefined) test.acknowledge(second, 1_000n)
    expect(test.leader.highWatermark).toBe(1_000n)
    test.nowMs += maxLagMs
    test.acknowledge(third, 500n)
    test.write(2_000n)
    if (second !== undefined) test.acknowledge(second, 2_000n)
    expect(test.leader.highWatermark).toBe(2_000n)
  })

  it('stops waiting for a follower that is fenced, disconnected or lagging', () => {
    const test = twoInSync()
    const second = test.leader.followers.get(2)
    const third = test.follow(3, 10n)
    test.inactive.add(3)
    test.leader.brokersChanged(0)
    test.write(20n)
    if (second !== undefined) test.acknowledge(second, 20n)
    expect(test.leader.highWatermark, 'fenced').toBe(20n)
    test.inactive.delete(3)
    test.leader.brokersChanged(0)
    test.write(30n)
    if (second !== undefined) test.acknowledge(second, 30n)
    expect(test.leader.highWatermark, 'unfenced').toBe(20n)
    test.leader.onUnsubscribed(third)
    expect(test.leader.tick(0)).toBe(true)
    expect(test.leader.highWatermark, 'disconnected').toBe(30n)
    test.write(35n)
    test.leader.brokersChanged(0)
    if (second !== undefined) test.acknowledge(second, 35n)
    expect(test.leader.highWatermark, 'still disconnected').toBe(35n)
    expect(test.propose()?.members.includes(3) ?? false).toBe(false)
    const resubscribed = test.follow(3, 35n)
    test.write(40n)
    test.leader.tick(0)
    test.nowMs = maxLagMs + 1
    if (second !== undefined) test.acknowledge(second, 40n)
    expect(test.leader.tick(test.nowMs)).toBe(true)
    expect(test.leader.highWatermark, 'lagging').toBe(40n)
    expect(resubscribed.logEndOffset).toBe(35n)
  })
})

describe('ISR shrinking (D12)', () => {
  const threeInSync = () => {
    const test = new TestLeader({}, { endOffset: 10n, highWatermark: 10n })
    test.follow(2, 10n)
    return test
  }

  it('removes a lagging follower, measuring from the start of the epoch (Fluss #3698)', () => {
    const test = new TestLeader({}, { endOffset: 10n, highWatermark: 10n, nowMs: 70_000 })
    test.follow(2, 10n)
    test.nowMs += maxLagMs
    test.leader.tick(test.nowMs)
    expect(test.propose()).toBeUndefined()
    test.nowMs += 1
    test.leader.tick(test.nowMs)
    expect(test.propose()?.members).toEqual([1, 2])
  })

  it('does not count idle time against a caught-up follower', () => {
    const test = threeInSync()
    test.follow(3, 10n)
    test.nowMs = 10 * maxLagMs
    test.write(20n)
    test.leader.tick(test.nowMs)
    expect(test.propose()).toBeUndefined()
    test.nowMs += 2 * maxLagMs + 1
    test.leader.tick(test.nowMs)
    expect(test.propose()?.members).toEqual([1])
  })

  it('removes a follower that does not flush, if acknowledgements require a flush', () => {
    const test = threeInSync()
    const third = test.follow(3, 10n)
    test.write(20n)
    test.acknowledge(third, 20n, 10n)
    const second = test.leader.followers.get(2)
    if (second !== undefined) test.acknowledge(second, 20n)
    test.nowMs = maxLagMs + 1
    test.leader.tick(test.nowMs)
    expect(test.propose()?.members).toEqual([1, 2])
  })

  it('shrinks below minIsr, since removed replicas become eligible leader replicas (KIP-966)', () => {
    const test = new TestLeader({ isr: [1, 2] }, { endOffset: 10n })
    test.inactive.add(3)
    test.nowMs = maxLagMs + 1
    test.leader.tick(test.nowMs)
    expect(test.propose()?.members).toEqual([1])
  })

  it('never removes the leader (Fluss #3927)', () => {
    const test = new TestLeader({ isr: [1, 2, 3] }, { endOffset: 10n })
    test.nowMs = 10 * maxLagMs
    test.leader.tick(test.nowMs)
    expect(test.propose()?.members).toEqual([1])
  })

  it('removes a disconnected follower only if it blocks a write and minIsr still holds', () => {
    const test = threeInSync()
    test.follow(3, 10n)
    test.leader.markDisconnected(3, test.nowMs)
    expect(test.propose(), 'no pending write').toBeUndefined()
    test.write(20n)
    expect(test.propose()?.members).toEqual([1, 2])
    const atMinIsr = twoInSync()
    atMinIsr.write(20n)
    atMinIsr.leader.markDisconnected(2, atMinIsr.nowMs)
    expect(atMinIsr.propose(), 'the ISR would fall below minIsr').toBeUndefined()
  })

  it('keeps a follower that reconnected', () => {
    const test = threeInSync()
    test.write(20n)
    test.leader.markDisconnected(2, test.nowMs)
    test.leader.markDisconnected(3, test.nowMs)
    test.follow(2, 10n)
    expect(test.propose()?.members).toEqual([1, 2])
  })
})

describe('enabling flush before acknowledgement', () => {
  const unflushed = () => {
    const test = new TestLeader({ isr: [1, 2], isFlushed: false }, { endOffset: 10n })
    const second = test.follow(2, 10n, 0n)
    test.acknowledge(second, 10n, 0n)
    return { test, second }
  }

  it('is proposed once the whole ISR has flushed the existing log', () => {
    const { test, second } = unflushed()
    test.leader.enableFlushOnAck()
    expect(test.propose()).toBeUndefined()
    test.acknowledge(second, 10n, 9n)
    expect(test.propose()).toBeUndefined()
    test.acknowledge(second, 10n)
    expect(test.propose()).toMatchObject({ members: [1, 2], hasFlushed: true })
    test.updateRegistration({ isFlushed: true })
    expect(test.propose()).toBeUndefined()
  })

  it('uses flushed offsets immediately, because the controller commits before it responds', () => {
    const { test, second } = unflushed()
    expect(test.leader.highWatermark).toBe(10n)
    test.leader.enableFlushOnAck()
    test.acknowledge(second, 10n)
    expect(test.propose()?.hasFlushed).toBe(true)
    test.write(20n, 10n)
    test.acknowledge(second, 20n, 10n)
    expect(test.leader.highWatermark).toBe(10n)
    test.acknowledge(second, 20n)
    test.leader.updateLocalOffsets({ logEndOffset: 20n, flushedOffset: 20n })
    expect(test.leader.highWatermark).toBe(20n)
  })

  it('is not proposed if the setting is reverted', () => {
    const { test, second } = unflushed()
    test.leader.enableFlushOnAck()
    test.leader.disableFlushOnAck()
    test.acknowledge(second, 10n)
    expect(test.propose()).toBeUndefined()
  })

  it('does not add an unflushed follower to the ISR', () => {
    const { test, second } = unflushed()
    test.leader.enableFlushOnAck()
    test.acknowledge(second, 10n)
    const third = test.follow(3, 10n, 9n)
    expect(test.propose()).toMatchObject({ members: [1, 2], hasFlushed: true })
    expect(third.flushedOffset).toBe(9n)
  })
})

it('unclean leader recovery completes once every replica has subscribed', () => {
  const test = new TestLeader({ isr: [1], isRecovering: true })
  expect(test.leader.isRecovered).toBe(false)
  test.follow(2, 0n)
  expect(test.leader.isRecovered).toBe(false)
  test.follow(3, 0n)
  expect(test.leader.isRecovered).toBe(true)
})
