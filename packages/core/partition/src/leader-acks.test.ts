import { describe, expect, it } from 'vitest'
import { LeaderAcks } from './leader-acks.ts'
import { TestLeader } from './testing/leader.ts'

describe('a leader without contact (D25)', () => {
  function write(test: TestLeader): LeaderAcks {
    const acks = new LeaderAcks(test.leader, { mustHold: () => true }, () => {})
    test.write(10n)
    acks.onRequest(10n)
    return acks
  }

  it('acknowledges only committed records', () => {
    const test = new TestLeader()
    const acks = write(test)
    expect(acks.acknowledge(10n)).toBe(0n)
    test.follow(2, 10n)
    test.follow(3, 6n)
    expect(acks.acknowledge(10n)).toBe(6n)
  })

  it('holds writes as the last ISR member only if an ELR may exist', () => {
    expect(write(new TestLeader({ isr: [1], minIsr: 1 })).acknowledge(10n)).toBe(10n)
    expect(write(new TestLeader({ isr: [1], minIsr: 2 })).acknowledge(10n)).toBe(0n)
  })
})
