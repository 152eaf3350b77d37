import { kafkaErrors } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { LeaderEpochs } from './leader-epochs.ts'
import { PartitionFollower } from './partition-follower.ts'

function follower(highWatermark = 0n, isRecovering = false): PartitionFollower {
  return new PartitionFollower({ leader: 1, leaderEpoch: 4, highWatermark, isRecovering })
}

/** A follower whose subscription 7 was accepted. */
function accepted(highWatermark = 0n): PartitionFollower {
  const replica = follower(highWatermark)
  replica.onSubscribed(7)
  replica.onAccepted(7)
  return replica
}

function log(logEndOffset: bigint, ...starts: [number, bigint][]) {
  const epochs = new LeaderEpochs()
  for (const [epoch, startOffset] of starts) epochs.assign(epoch, startOffset)
  return { epochs, logEndOffset }
}

const upTo10 = { logStartOffset: 0n, logEndOffset: 10n }

describe('batches (D6)', () => {
  it.each([
    ['starting at the log end offset are appended', 10n, 12n, 'append'],
    ['already in the log are duplicates', 7n, 10n, 'duplicate'],
    ['starting after the log end offset are a gap', 11n, 12n, 'gap'],
    ['straddling the log end offset are a gap', 9n, 12n, 'gap'],
  ] as const)('%s', (_, baseOffset, nextOffset, expected) => {
    expect(accepted().validateBatch(7, { baseOffset, nextOffset }, upTo10)).toBe(expected)
  })

  it('containing the start offset of an empty log are accepted (D16)', () => {
    const empty = { logStartOffset: 10n, logEndOffset: 10n }
    expect(accepted().validateBatch(7, { baseOffset: 9n, nextOffset: 12n }, empty)).toBe('within')
    expect(accepted().validateBatch(7, { baseOffset: 9n, nextOffset: 10n }, empty)).toBe(
      'duplicate',
    )
    expect(accepted().validateBatch(7, { baseOffset: 11n, nextOffset: 12n }, empty)).toBe('gap')
  })

  it('from an earlier subscription are stale', () => {
    const replica = accepted()
    replica.onSubscribed(8)
    const batch = { baseOffset: 10n, nextOffset: 12n }
    expect(replica.validateBatch(7, batch, upTo10)).toBe('stale')
    expect(replica.validateBatch(8, batch, upTo10), 'not accepted yet').toBe('stale')
    expect(replica.onAccepted(7)).toBe(false)
    expect(replica.onAccepted(8)).toBe(true)
    expect(replica.validateBatch(8, batch, upTo10)).toBe('append')
    replica.onUnsubscribed()
    expect(replica.validateBatch(8, batch, upTo10)).toBe('stale')
  })
})

describe('truncation (D4, D5)', () => {
  const diverged = log(20n, [1, 0n], [3, 12n])

  it('uses leader epochs, not the high watermark (KIP-101)', () => {
    const replica = follower(4n)
    replica.onSubscribed(7)
    const end = { epoch: 1, endOffset: 15n }
    expect(replica.handleDivergence(7, end, diverged)).toEqual({ kind: 'truncate', endOffset: 12n })
  })

  it('ends the subscription, so that its later messages are ignored', () => {
    const replica = follower()
    replica.onSubscribed(7)
    replica.handleDivergence(7, { epoch: 1, endOffset: 15n }, diverged)
    expect(replica.onAccepted(7)).toBe(false)
    expect(replica.updateHighWatermark(7, 12n, 12n)).toBe(false)
    expect(replica.handleDivergence(7, { epoch: 1, endOffset: 3n }, diverged)).toEqual({
      kind: 'stale',
    })
  })

  it('below the high watermark is fatal', () => {
    const replica = follower(13n)
    replica.onSubscribed(7)
    const truncation = replica.handleDivergence(7, { epoch: 1, endOffset: 15n }, diverged)
    expect(truncation).toEqual({ kind: 'fatal', endOffset: 12n })
    expect(replica.highWatermark).toBe(13n)
  })

  it('below the high watermark is allowed after an unclean election', () => {
    const replica = follower(13n, true)
    replica.onSubscribed(7)
    const truncation = replica.handleDivergence(7, { epoch: 1, endOffset: 15n }, diverged)
    expect(truncation).toEqual({ kind: 'truncate', endOffset: 12n })
    expect(replica.highWatermark).toBe(12n)
  })
})

describe('the high watermark (D7)', () => {
  it('is monotonic and capped at the log end offset', () => {
    const replica = accepted()
    expect(replica.updateHighWatermark(7, 9n, 5n)).toBe(true)
    expect(replica.highWatermark).toBe(5n)
    expect(replica.updateHighWatermark(7, 4n, 8n)).toBe(false)
    expect(replica.updateHighWatermark(7, 7n, 8n)).toBe(true)
    expect(replica.highWatermark).toBe(7n)
  })

  it('does not advance until the divergence check has passed (KAFKA-14704)', () => {
    const replica = follower()
    replica.onSubscribed(7)
    expect(replica.updateHighWatermark(7, 5n, 8n)).toBe(false)
    replica.onAccepted(7)
    expect(replica.updateHighWatermark(6, 5n, 8n), 'stale subscription').toBe(false)
    expect(replica.updateHighWatermark(7, 5n, 8n)).toBe(true)
  })

  it("resets to the leader's log start offset, but never decreases (D16, D5)", () => {
    const replica = accepted(3n)
    expect(replica.handleOutOfRange(8, 40n)).toEqual({ kind: 'stale' })
    expect(replica.handleOutOfRange(7, 40n)).toEqual({ kind: 'truncate', endOffset: 40n })
    expect(replica.highWatermark).toBe(40n)
    expect(replica.isAccepted).toBe(false)
    expect(accepted(3n).handleOutOfRange(7, 2n)).toEqual({ kind: 'fatal', endOffset: 2n })
  })
})

describe('the readable end offset', () => {
  it('is the minimum of the high watermark and the written offset', () => {
    const replica = accepted(8n)
    expect(replica.readableEnd(20n)).toBe(8n)
    replica.updateHighWatermark(7, 15n, 20n)
    expect(replica.readableEnd(20n)).toBe(15n)
    // Appended but not yet written to disk.
    expect(replica.readableEnd(12n)).toBe(12n)
  })

  it('is the previous high watermark until the leader responds', () => {
    expect(follower(8n).readableEnd(20n)).toBe(8n)
  })

  it('is undefined after an unclean election until the leader accepts the subscription', () => {
    const replica = follower(8n, true)
    expect(replica.readableEnd(20n)).toBeUndefined()
    replica.onSubscribed(7)
    replica.handleDivergence(7, { epoch: 1, endOffset: 5n }, log(20n, [1, 0n], [3, 5n]))
    expect(replica.readableEnd(20n)).toBeUndefined()
    replica.onSubscribed(8)
    replica.onAccepted(8)
    expect(replica.readableEnd(5n)).toBe(5n)
  })

  it("is undefined until the log is reset to the leader's log start offset (D16)", () => {
    const replica = accepted(8n)
    replica.handleOutOfRange(7, 37n)
    expect(replica.readableEnd(46n)).toBeUndefined()
    replica.onSubscribed(8)
    replica.onAccepted(8)
    expect(replica.readableEnd(40n)).toBe(37n)
  })

  it('is undefined if the log diverges below the high watermark', () => {
    const replica = accepted(8n)
    const end = { epoch: 1, endOffset: 5n }
    expect(replica.handleDivergence(7, end, log(20n, [1, 0n], [3, 5n])).kind).toBe('fatal')
    expect(replica.readableEnd(20n)).toBeUndefined()
  })
})

it('rejects an older or newer leader epoch (KIP-320)', () => {
  expect(follower().checkEpoch(-1)).toBeUndefined()
  expect(follower().checkEpoch(4)).toBeUndefined()
  expect(follower().checkEpoch(3)).toBe(kafkaErrors.FENCED_LEADER_EPOCH)
  expect(follower().checkEpoch(5)).toBe(kafkaErrors.UNKNOWN_LEADER_EPOCH)
})
