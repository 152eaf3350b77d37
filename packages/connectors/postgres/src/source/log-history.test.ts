import { describe, expect, it } from 'vitest'
import {
  afterCommit,
  afterSnapshot,
  type History,
  parseTimelines,
  positionAt,
  type Resumption,
  resume,
} from './log-history.ts'

const first: History = {
  systemId: '7000000000000000001',
  timelines: [{ id: 1, start: 0n }],
  startMicros: 1n,
  isStandby: false,
}
const restarted = { ...first, startMicros: 2n }
const promotedAt = (start: bigint): History => ({
  ...restarted,
  timelines: [...first.timelines, { id: 2, start }],
})
const commit = { lsn: 90n, micros: 7n }
/** A commit ends at 100, and keepalives have reached 500. */
const offsetIn = (history: History) => ({
  ...afterCommit(positionAt(history, 10n), commit, 100n),
  lsn: 500n,
})
const offset = offsetIn(first)
const log = { confirmed: 50n, end: 900n }

it('parses a timeline history', () => {
  const file = '1\t0/3000000\tno recovery target specified\n\n# note\n3\t1/A0\tbefore 2 0/1\n'
  expect(parseTimelines(file, 5)).toEqual([
    { id: 1, start: 0n },
    { id: 3, start: 0x3000000n },
    { id: 5, start: 0x1000000a0n },
  ])
})

describe('resume', () => {
  it.each([
    ['the same run of the server', offset, first, log, 500n, []],
    ['a restart', offset, restarted, log, 100n, [commit]],
    ['a restart, with a later slot', offset, restarted, { ...log, confirmed: 400n }, 400n, []],
    ['a current standby', offset, promotedAt(600n), { ...log, confirmed: 500n }, 500n, []],
    ['a fork at the end of the commit', offset, promotedAt(100n), log, 100n, [commit]],
    ['a shorter log', offset, promotedAt(200n), { ...log, end: 300n }, 100n, [commit]],
    ['no history', { lsn: 500, txId: 3 }, promotedAt(200n), log, 500n, []],
    ['a standby', offsetIn({ ...first, isStandby: true }), promotedAt(60n), log, 100n, [commit]],
    [
      'a partial transaction',
      { ...offset, transaction: '0/258' },
      restarted,
      log,
      100n,
      [commit, { lsn: 600n }],
    ],
  ])('continues after %s', (_, stored, history, state, lsn, expected) => {
    expect(resume(stored, history, state)).toMatchObject({ position: { lsn }, expected })
  })

  it.each([
    ['belongs to the database system 8', offset, { ...first, systemId: '8' }, log],
    ['lacks the transactions from 0/63', offset, promotedAt(99n), log],
    ['lacks the transactions', { ...offset, transaction: '0/258' }, promotedAt(600n), log],
    ['lacks the transactions', positionAt(first, 500n), promotedAt(499n), log],
    ['does not continue timeline 2', offsetIn(promotedAt(20n)), promotedAt(30n), log],
    ['does not continue timeline 2', offsetIn(promotedAt(20n)), restarted, log],
    ['after the switch to timeline 2', offset, promotedAt(200n), { ...log, confirmed: 201n }],
    ['was recreated or advanced', offset, first, { ...log, confirmed: 501n }],
    ['a log that ends at', { lsn: 500 }, first, { ...log, end: 499n }],
  ])('reports a slot that %s', (reason, stored, history, state) => {
    expect(resume(stored, history, state)).toContain(reason)
  })
})

describe('a repeated snapshot', () => {
  const positionOf = (...args: Parameters<typeof resume>) =>
    (resume(...args) as Resumption).position
  const stored = afterSnapshot(offset, positionOf(offset, first, log), 700n)

  it('needs a server that has its rows, also after a restart', () => {
    for (const each of [stored, positionOf(stored, restarted, log)]) {
      expect(resume(each, promotedAt(699n), log)).toContain('to the snapshot at 0/2BC')
      expect(resume(each, restarted, { ...log, end: 699n })).toContain('before the snapshot')
      expect(positionOf(each, promotedAt(700n), log)).toMatchObject({ lsn: 100n })
    }
  })

  it('belongs to the timeline in which it was taken', () => {
    const promoted = promotedAt(600n)
    const later = afterSnapshot(offset, positionOf(offset, promoted, log), 700n)
    expect(positionOf(later, promoted, log)).toMatchObject({ lsn: 100n, timeline: 2 })
    expect(resume(later, promotedAt(800n), log)).toContain('does not continue timeline 2')
  })
})
