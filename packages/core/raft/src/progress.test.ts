// Flow control and state transitions of Progress under arbitrary responses.
import { clamp } from '@naru/base'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Progress } from './progress.ts'

const window = { maxMessages: 3, maxBytes: 100 }
const snapshot = { index: 40n, term: 1n, voters: [] }

const operations = fc.array(
  fc.oneof(
    {
      weight: 6,
      arbitrary: fc.record({
        type: fc.constant('send' as const),
        count: fc.integer({ min: 1, max: 3 }),
        bytes: fc.integer({ min: 1, max: 60 }),
      }),
    },
    {
      weight: 4,
      arbitrary: fc.record({
        type: fc.constant('accept' as const),
        ahead: fc.integer({ min: -3, max: 4 }),
      }),
    },
    {
      weight: 2,
      arbitrary: fc.record({
        type: fc.constant('reject' as const),
        back: fc.nat(4),
        hint: fc.nat(12),
      }),
    },
    { weight: 2, arbitrary: fc.record({ type: fc.constant('heartbeat' as const) }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('snapshot' as const) }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('lost' as const) }) },
  ),
  { maxLength: 80 },
)

type Operation = typeof operations extends fc.Arbitrary<(infer T)[]> ? T : never

/** Reference model of the in-flight window. */
class WindowModel {
  inflight: { lastIndex: bigint; bytes: number }[] = []
  /** The highest index that the follower can have. */
  maxSentIndex = 10n

  get bytes(): number {
    return this.inflight.reduce((sum, { bytes }) => sum + bytes, 0)
  }
}

function run(progress: Progress, model: WindowModel, operation: Operation): void {
  const before = progress.state
  switch (operation.type) {
    case 'send': {
      if (!progress.canSend || !progress.hasWindow) return
      const lastIndex = progress.nextIndex + BigInt(operation.count) - 1n
      progress.onSent(lastIndex, operation.bytes)
      if (lastIndex > model.maxSentIndex) model.maxSentIndex = lastIndex
      if (before === 'replicate') model.inflight.push({ lastIndex, bytes: operation.bytes })
      return
    }
    case 'accept': {
      const reached = progress.matchIndex + BigInt(operation.ahead)
      const matchIndex = clamp(reached, 0n, model.maxSentIndex)
      progress.onAccepted(matchIndex)
      model.inflight = model.inflight.filter(({ lastIndex }) => lastIndex > matchIndex)
      break
    }
    case 'reject': {
      const prevIndex = progress.nextIndex - 1n - BigInt(operation.back)
      progress.onRejected(prevIndex, prevIndex - BigInt(operation.hint))
      break
    }
    case 'heartbeat':
      progress.onHeartbeatReply(1)
      break
    case 'snapshot':
      progress.startSnapshot(snapshot)
      break
    case 'lost':
      progress.onEntriesLost(progress.nextIndex)
  }
  if (progress.state !== 'replicate' || before !== 'replicate') model.inflight = []
}

describe('Progress', () => {
  it('tracks in-flight messages exactly and never exceeds the window', async () => {
    await fc.assert(
      fc.property(operations, (list) => {
        const progress = new Progress({ nextIndex: 11n, nowMs: 0, window })
        const model = new WindowModel()
        for (const operation of list) {
          run(progress, model, operation)
          expect(model.inflight.length).toBeLessThanOrEqual(window.maxMessages)
          expect(model.bytes).toBeLessThan(window.maxBytes + 60)
          const hasCapacity =
            model.inflight.length < window.maxMessages && model.bytes < window.maxBytes
          expect(progress.hasWindow).toBe(hasCapacity)
          expect(progress.nextIndex).toBeGreaterThan(progress.matchIndex)
        }
      }),
    )
  })

  it('matchIndex increases only on acknowledgement and decreases only after data loss', async () => {
    await fc.assert(
      fc.property(operations, (list) => {
        const progress = new Progress({ nextIndex: 11n, nowMs: 0, window })
        const model = new WindowModel()
        for (const operation of list) {
          const { matchIndex } = progress
          run(progress, model, operation)
          if (operation.type === 'lost') expect(progress.matchIndex).toBe(0n)
          else if (operation.type === 'accept') {
            expect(progress.matchIndex).toBeGreaterThanOrEqual(matchIndex)
            expect(progress.matchIndex).toBeLessThanOrEqual(model.maxSentIndex)
          } else expect(progress.matchIndex).toBe(matchIndex)
        }
      }),
    )
  })

  it('can always send after a heartbeat response, unless a snapshot is in flight', async () => {
    await fc.assert(
      fc.property(operations, (list) => {
        const progress = new Progress({ nextIndex: 11n, nowMs: 0, window })
        const model = new WindowModel()
        for (const operation of list) run(progress, model, operation)
        progress.onHeartbeatReply(1)
        expect(progress.canSend).toBe(progress.state !== 'snapshot')
        expect(progress.transfer === undefined).toBe(progress.state !== 'snapshot')
      }),
    )
  })
})

describe('Progress state transitions', () => {
  const probing = () => new Progress({ nextIndex: 11n, nowMs: 0, window })
  const replicating = () => {
    const progress = probing()
    progress.onAccepted(10n)
    return progress
  }

  it('probes with one message, then pipelines once it is accepted', () => {
    const progress = probing()
    progress.onSent(12n, 10)
    expect(progress).toMatchObject({ state: 'probe', canSend: false, nextIndex: 11n })
    progress.onAccepted(12n)
    expect(progress).toMatchObject({ state: 'replicate', canSend: true, nextIndex: 13n })
    progress.onSent(15n, 10)
    expect(progress.nextIndex).toBe(16n)
  })

  // rejected index, hint, expected next index
  it.each([
    [10n, 6n, 6n],
    [10n, 1n, 1n],
    [9n, 3n, 11n],
    [11n, 3n, 11n],
  ])(
    'follows the hint only if the rejection matches the probe (%s, hint %s)',
    (prevIndex, hint, next) => {
      const progress = probing()
      progress.onSent(12n, 10)
      progress.onRejected(prevIndex, hint)
      expect(progress.nextIndex).toBe(next)
      expect(progress.canSend).toBe(next !== 11n)
    },
  )

  it('probes from matchIndex + 1 when a pipelined append is rejected', () => {
    const progress = replicating()
    progress.onSent(12n, 10)
    progress.onSent(14n, 10)
    progress.onRejected(12n, 3n)
    expect(progress).toMatchObject({
      state: 'probe',
      nextIndex: 11n,
      matchIndex: 10n,
      hasWindow: true,
    })
  })

  it('never probes below matchIndex', () => {
    const progress = replicating()
    progress.onSent(12n, 10)
    progress.onRejected(12n, 3n)
    progress.onRejected(10n, 3n)
    expect(progress.nextIndex).toBe(11n)
  })

  it('leaves the snapshot state once the snapshot index is acknowledged', () => {
    for (const matchIndex of [40n, 55n]) {
      const progress = probing()
      progress.startSnapshot(snapshot)
      expect(progress).toMatchObject({
        canSend: false,
        transfer: { snapshot, offset: 0, sentMs: undefined },
      })
      progress.onAccepted(39n)
      expect(progress.state).toBe('snapshot')
      progress.onAccepted(matchIndex)
      expect(progress).toMatchObject({
        state: 'replicate',
        nextIndex: matchIndex + 1n,
        transfer: undefined,
      })
    }
  })
})
