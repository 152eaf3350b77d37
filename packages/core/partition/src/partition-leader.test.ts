import { kafkaErrors } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { LeaderEpochs } from './leader-epochs.ts'
import { healthy, offsets, TestLeader } from './testing/leader.ts'

describe('the high watermark (D9)', () => {
  it('is the minimum flushed offset of the ISR, including the leader (KAFKA-10533)', () => {
    const test = new TestLeader()
    const [second, third] = [test.follow(2, 0n), test.follow(3, 0n)]
    test.write(10n, 6n)
    expect(test.acknowledge(second, 10n)).toBe(false)
    expect(test.acknowledge(third, 10n, 4n)).toBe(true)
    expect(test.leader.highWatermark, 'broker 3 has flushed 4').toBe(4n)
    test.acknowledge(third, 10n)
    expect(test.leader.highWatermark, 'the leader has flushed 6').toBe(6n)
    expect(test.leader.updateLocalOffsets(offsets(10n))).toBe(true)
    expect(test.leader.highWatermark).toBe(10n)
  })

  it('is the minimum written offset of the ISR if no flush is required', () => {
    const test = new TestLeader({ isFlushed: false })
    const [second, third] = [test.follow(2, 0n), test.follow(3, 0n)]
    test.write(10n, 0n)
    test.acknowledge(second, 10n, 0n)
    test.acknowledge(third, 7n, 0n)
    expect(test.leader.highWatermark).toBe(7n)
  })

  it('does not advance below minIsr (KIP-966, KAFKA-15583, KAFKA-16540; testHighWatermarkAdvanceShouldNotAdvanceWhenUnderMinISR)', () => {
    const test = new TestLeader({ isr: [1] })
    test.write(10n)
    expect(test.leader.hasMinIsr).toBe(false)
    expect(test.leader.highWatermark).toBe(0n)
    test.updateRegistration({ minIsr: 1 })
    expect(test.leader.highWatermark).toBe(10n)
  })

  it('counts only the committed ISR toward minIsr', () => {
    const test = new TestLeader({ isr: [1] })
    test.write(10n)
    test.follow(2, 10n)
    expect(test.propose()?.members).toEqual([1, 2])
    expect(test.leader.tick(0)).toBe(false)
    expect(test.leader.highWatermark).toBe(0n)
  })

  it('waits for ISR members that have not subscribed in this epoch', () => {
    const test = new TestLeader({}, { endOffset: 5n })
    test.follow(2, 5n)
    expect(test.leader.highWatermark).toBe(0n)
    test.follow(3, 5n)
    expect(test.leader.highWatermark).toBe(5n)
  })

  it('waits for the maximal ISR (KIP-497)', () => {
    const test = new TestLeader({ isr: [1, 2] }, { endOffset: 4n })
    const [second, third] = [test.follow(2, 4n), test.follow(3, 4n)]
    expect(test.propose()?.members).toEqual([1, 2, 3])
    test.write(10n)
    test.acknowledge(second, 10n)
    expect(test.leader.highWatermark).toBe(4n)
    test.acknowledge(third, 8n)
    expect(test.leader.highWatermark).toBe(8n)
  })

  it('waits for a rejected member until the partition epoch advances (model seed 65267)', () => {
    const test = new TestLeader({ isr: [1, 2] }, { endOffset: 4n })
    const second = test.follow(2, 4n)
    test.follow(3, 4n)
    const proposal = test.propose()
    test.inactive.add(3)
    test.leader.brokersChanged(0)
    if (proposal !== undefined) test.leader.onProposalFailed(proposal)
    test.write(10n)
    test.acknowledge(second, 10n)
    expect(test.leader.highWatermark).toBe(4n)
    expect(test.propose()).toMatchObject({ members: [1, 2], bump: true })
    test.updateRegistration({ isr: [1, 2] })
    expect(test.leader.highWatermark).toBe(10n)
  })

  it('never decreases or exceeds the log end offset', () => {
    const test = new TestLeader({ isr: [1], minIsr: 1 }, { endOffset: 5n, highWatermark: 5n })
    test.write(9n, 7n)
    expect(test.leader.highWatermark).toBe(7n)
    expect(test.leader.updateLocalOffsets(offsets(9n, 6n))).toBe(false)
    expect(test.leader.highWatermark).toBe(7n)
    expect(() => test.leader.updateLocalOffsets(offsets(10n))).toThrow('out of order')
    expect(() => test.leader.advanceLogStartOffset(8n)).toThrow('out of order')
  })

  it('does not decide the extent of a deletion while it is stale', () => {
    const { leader } = new TestLeader({}, { endOffset: 5n, highWatermark: 2n })
    expect(leader.deletionTarget(-1n)).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    expect(leader.deletionTarget(5n)).toBe(kafkaErrors.NOT_LEADER_OR_FOLLOWER)
    expect(leader.deletionTarget(2n)).toBe(2n)
    expect(leader.deletionTarget(6n)).toBe(kafkaErrors.OFFSET_OUT_OF_RANGE)
  })

  it('may be stale until it reaches the epoch start offset (D13)', () => {
    const test = new TestLeader({}, { endOffset: 5n, highWatermark: 2n })
    expect(test.leader.epochStartOffset).toBe(5n)
    const second = test.follow(2, 4n)
    test.follow(3, 5n)
    expect(test.leader.highWatermark).toBe(4n)
    expect(test.leader.isHighWatermarkCurrent).toBe(false)
    test.acknowledge(second, 5n)
    expect(test.leader.isHighWatermarkCurrent).toBe(true)
  })

  it('is not reported as current by a new leader with a lagging value (KIP-966 6.4.1)', () => {
    // As a follower, broker 1 replicated the record but did not learn that it was committed.
    const test = new TestLeader({ isr: [1, 2] }, { endOffset: 1n, highWatermark: 0n })
    expect(test.leader.isHighWatermarkCurrent).toBe(false)
    test.follow(2, 1n)
    expect(test.leader.highWatermark).toBe(1n)
    expect(test.leader.isHighWatermarkCurrent).toBe(true)
  })
})

describe('acknowledgements (D8)', () => {
  it('from a replaced subscription are ignored', () => {
    const test = new TestLeader({ isr: [1, 2] })
    const previous = test.follow(2, 0n)
    test.write(10n)
    const current = test.follow(2, 4n)
    expect(test.acknowledge(previous, 10n)).toBe(false)
    expect(test.leader.highWatermark).toBe(4n)
    test.acknowledge(current, 9n)
    expect(test.leader.highWatermark).toBe(9n)
  })

  it('from an earlier leader epoch are ignored (D14)', () => {
    const previous = new TestLeader({ isr: [1, 2] })
    const progress = previous.follow(2, 0n)
    const test = new TestLeader({ isr: [1, 2], leaderEpoch: 5 }, { endOffset: 10n })
    expect(test.acknowledge(progress, 10n)).toBe(false)
    expect(test.leader.highWatermark).toBe(0n)
  })

  it('from a removed replica are ignored', () => {
    const test = new TestLeader({ isr: [1, 2] })
    const third = test.follow(3, 0n)
    test.updateRegistration({ replicas: [1, 2] })
    expect(test.leader.followers.has(3)).toBe(false)
    test.acknowledge(third, 0n)
    expect(test.leader.followers.has(3)).toBe(false)
    expect(test.propose()).toBeUndefined()
  })
})

describe('subscriptions', () => {
  const test = () => new TestLeader({}, { endOffset: 10n, highWatermark: 4n, startOffset: 2n })

  it.each([
    ['with an older leader epoch', { leaderEpoch: 3 }, 'FENCED_LEADER_EPOCH'],
    ['with a stale broker epoch', { brokerEpoch: 99n }, 'STALE_BROKER_EPOCH'],
    ['below the log start offset (D16)', offsets(1n), 'OFFSET_OUT_OF_RANGE'],
    ['with a last epoch older than the epoch cache (D16)', { lastEpoch: 2 }, 'OFFSET_OUT_OF_RANGE'],
  ])('%s are rejected (D2)', (_, changes, error) => {
    const fixture = test()
    const response = fixture.subscribe(fixture.request(2, 6n, changes))
    expect(response).toMatchObject({ name: error })
    expect(fixture.leader.followers.size).toBe(0)
  })

  it.each([
    ['with a newer leader epoch', 2, { leaderEpoch: 5 }],
    ['from a broker that is not a replica yet', 7, {}],
  ])('%s are reported as early (D2)', (_, nodeId, changes) => {
    const fixture = test()
    expect(fixture.subscribe(fixture.request(nodeId, 6n, changes))).toMatchObject({ kind: 'early' })
  })

  it('from a previous incarnation are rejected even before the metadata is updated (D2)', () => {
    const fixture = test()
    const progress = fixture.subscribe(fixture.request(2, 6n, { brokerEpoch: 202n }))
    const late = fixture.subscribe(fixture.request(2, 9n))
    expect(late).toMatchObject({ name: 'STALE_BROKER_EPOCH' })
    expect(progress).toMatchObject({ kind: 'accepted' })
    expect(fixture.leader.followers.get(2)?.logEndOffset).toBe(6n)
  })

  it('from a divergent log return the diverging epoch and are not tracked (D3)', () => {
    const fixture = test()
    const response = fixture.subscribe(fixture.request(2, 12n, { lastEpoch: 3 }))
    expect(response).toEqual({ kind: 'diverging', epoch: 3, endOffset: 10n })
    expect(fixture.leader.followers.size).toBe(0)
  })

  it('are checked for divergence even when end offsets are equal (Fluss #4269)', () => {
    const epochs = new LeaderEpochs()
    epochs.assign(1, 0n)
    epochs.assign(3, 5n)
    const fixture = new TestLeader({ isr: [1, 2] }, { endOffset: 10n })
    const request = fixture.request(2, 10n, { lastEpoch: 2 })
    const response = fixture.leader.subscribe(request, epochs, 0)
    expect(response).toEqual({ kind: 'diverging', epoch: 1, endOffset: 5n })
    expect(fixture.leader.highWatermark).toBe(0n)
  })

  it('at the log start offset are out of range unless the follower log is empty (D16)', () => {
    // The follower has epoch 2 records below the start offset, which the leader has since
    // overwritten and deleted.
    const fixture = test()
    const response = fixture.subscribe(fixture.request(2, 2n, { lastEpoch: 2 }))
    expect(response).toMatchObject({ name: 'OFFSET_OUT_OF_RANGE' })
    expect(fixture.subscribe(fixture.request(2, 2n, { lastEpoch: -1 }))).toMatchObject({
      kind: 'accepted',
    })
  })

  it('reset the progress of the previous subscription', () => {
    const fixture = new TestLeader({ isr: [1, 2] })
    fixture.write(10n)
    fixture.follow(2, 8n)
    expect(fixture.leader.highWatermark).toBe(8n)
    const resubscribed = fixture.follow(2, 3n)
    expect(resubscribed.logEndOffset).toBe(3n)
    fixture.write(12n)
    expect(fixture.leader.highWatermark).toBe(8n)
  })
})

it('rejects an older or newer leader epoch (KIP-320)', () => {
  const { leader } = new TestLeader()
  expect(leader.checkEpoch(-1)).toBeUndefined()
  expect(leader.checkEpoch(4)).toBeUndefined()
  expect(leader.checkEpoch(3)).toBe(kafkaErrors.FENCED_LEADER_EPOCH)
  expect(leader.checkEpoch(5)).toBe(kafkaErrors.UNKNOWN_LEADER_EPOCH)
})

it('records are deleted up to the high watermark at most (KIP-107)', () => {
  const { leader } = new TestLeader({}, { endOffset: 5n, highWatermark: 5n })
  leader.onAppend(9n)
  expect(leader.deletionTarget(-1n)).toBe(5n)
  expect(leader.deletionTarget(5n)).toBe(5n)
  expect(leader.deletionTarget(6n)).toBe(kafkaErrors.OFFSET_OUT_OF_RANGE)
})

it('rejects a registration from a different leader epoch (D14)', () => {
  const { leader } = new TestLeader()
  expect(() => leader.updateRegistration({ ...healthy, leaderEpoch: 5 }, 0)).toThrow(
    'Expected leader epoch',
  )
})

describe('the recovery from an unclean election', () => {
  it('is ended by a sole replica, which repeats a failed proposal', () => {
    const test = new TestLeader({ replicas: [1], isr: [1], minIsr: 1, isRecovering: true })
    const proposal = test.propose()
    expect(proposal).toMatchObject({ members: [1] })
    expect([test.leader.isRecovered, test.leader.isProposalDue]).toEqual([true, false])
    if (proposal !== undefined) test.leader.onProposalFailed(proposal)
    expect(test.propose()).toEqual(proposal)
    test.updateRegistration({ isRecovering: false })
    expect(test.propose()).toBeUndefined()
  })

  it('is ended once every member of a full ISR has subscribed', () => {
    const test = new TestLeader({ replicas: [1, 2], isr: [1, 2], isRecovering: true })
    expect(test.propose()).toBeUndefined()
    test.follow(2, 0n)
    expect(test.propose()?.members).toEqual([1, 2])
  })
})
