import { describe, expect, it } from 'vitest'
import type { Anomaly } from './finding.ts'
import { checkOperationLog } from './operation-checker.ts'
import type { OperationLine } from './operation-log.ts'

const group = 'g'
/** Number of records produced before any member joins. */
const count = 10
const sent: OperationLine = {
  kind: 'send',
  client: 'w',
  isIdempotent: true,
  partition: 0,
  first: 0,
  count,
  beginMs: 0,
  endMs: 0,
  result: 'acknowledged',
  offset: 0,
}
const records = Array.from({ length: count }, (_, offset) => [offset, `w:${offset}`] as const)
/** A standalone consumer has read every record. */
const baseline: OperationLine[] = [
  sent,
  { kind: 'assign', client: 'r', partitions: [0], atMs: 0 },
  { kind: 'poll', client: 'r', partition: 0, endMs: 0, records },
]

function assign(client: string, atMs: number, partitions = [0]): OperationLine {
  return { kind: 'assign', client, group, partitions, atMs }
}

function poll(client: string, atMs: number, from: number, to: number): OperationLine {
  const read = records.slice(from, to)
  return { kind: 'poll', client, group, partition: 0, endMs: atMs, records: read }
}

/** A commit request that is acknowledged one millisecond later. */
function commit(client: string, atMs: number, offset: number): OperationLine[] {
  const fields = { client, group, partition: 0, offset }
  return [
    { kind: 'commit', ...fields, atMs },
    { kind: 'committed', ...fields, beginMs: atMs, endMs: atMs + 1 },
  ]
}

/** Two members repeatedly poll the same records. */
function concurrentPolls(intervalMs: number): OperationLine[] {
  const begin = [assign('a', 1), poll('a', 2, 0, 10), assign('b', 3), poll('b', 4, 0, 10)]
  const later = Array.from({ length: 30 }, (_, round) => 10 + round * intervalMs)
  return [...begin, ...later.flatMap((atMs) => [poll('a', atMs, 0, 10), poll('b', atMs, 0, 10)])]
}

/** A standalone consumer polls once per second. */
function standalonePolls(fromMs: number, toMs: number): OperationLine[] {
  return Array.from({ length: (toMs - fromMs) / 1_000 + 1 }, (_, second) => {
    const endMs = fromMs + second * 1_000
    return { kind: 'poll', client: 'r', partition: 0, endMs, records: [] }
  })
}

function anomaliesIn(lines: readonly OperationLine[]): string[] {
  return checkOperationLog([...baseline, ...lines]).map(
    ({ error, offset }) => `${error} at ${offset}`,
  )
}

const healed: OperationLine = { kind: 'healed', atMs: 900_000 }
const prefix = [assign('a', 1), poll('a', 2, 0, 5), ...commit('a', 3, 5)]

describe('reports no anomaly', () => {
  it.each<[string, OperationLine[]]>([
    [
      'the next owner resumes from the committed offset',
      [...prefix, assign('b', 9), poll('b', 10, 5, 10), healed],
    ],
    [
      'the next owner rereads uncommitted records',
      [...prefix, poll('a', 6, 5, 8), assign('b', 9), poll('b', 10, 5, 10), healed],
    ],
    [
      'a commit is applied but its response is lost',
      [...prefix.slice(0, 3), assign('b', 9), poll('b', 10, 5, 10), healed],
    ],
    ['a member keeps a partition', [...prefix, assign('a', 9), poll('a', 10, 5, 10), healed]],
    [
      'operation lines arrive out of order',
      [assign('b', 9), poll('b', 10, 5, 10), ...prefix, healed],
    ],
    [
      'a stalled member briefly keeps consuming',
      [...prefix, assign('b', 9), poll('b', 10, 5, 10), poll('a', 40_000, 5, 10), healed],
    ],
    [
      'a stalled member reports a stale assignment and briefly keeps consuming',
      [
        ...[...prefix, assign('b', 9), poll('b', 10, 5, 10), ...commit('b', 11, 10)],
        ...[assign('a', 40_000), poll('a', 40_001, 5, 10)],
      ],
    ],
    ['commits are concurrent', [...prefix, ...commit('a', 6, 8), ...commit('b', 6, 5)]],
    [
      'standalone consumers make no progress either',
      [...prefix, poll('a', 90_000, 5, 10), ...standalonePolls(90_000, 95_000)],
    ],
    [
      'the group resumes in time',
      [...prefix, ...standalonePolls(0, 50_000), poll('a', 50_000, 5, 10)],
    ],
    [
      'all brokers are down',
      [...prefix, ...standalonePolls(0, 30_000), ...standalonePolls(100_000, 120_000)],
    ],
    ['two members briefly share a partition', concurrentPolls(100)],
  ])('when %s', (_, lines) => {
    expect(anomaliesIn(lines)).toEqual([])
  })
})

describe('detects an anomaly', () => {
  it.each<[Anomaly, number, string, OperationLine[]]>([
    ['unseen', 5, 'unread log tail', [...prefix, healed]],
    ['unseen', 0, 'a group that reads nothing', [assign('a', 1), healed]],
    ['unseen', 5, 'a gap', [...prefix, poll('a', 5, 6, 10), healed]],
    ['skipped', 5, 'by the next owner', [...prefix, assign('b', 9), poll('b', 10, 7, 10)]],
    ['skipped', 5, 'by the same owner', [...prefix, poll('a', 10, 7, 10)]],
    ['repeated', 4, 'by the next owner', [...prefix, assign('b', 9), poll('b', 10, 4, 10)]],
    ['repeated', 0, 'by the same owner', [...prefix, poll('a', 10, 0, 10)]],
    [
      'repeated',
      5,
      'by a member that regains the partition',
      [
        ...[...prefix, assign('a', 5, []), assign('b', 6), poll('b', 7, 5, 10)],
        ...[...commit('b', 8, 10), assign('a', 10), poll('a', 11, 5, 10)],
      ],
    ],
    ['commit-regression', 4, 'by a member', [...prefix, ...commit('b', 9, 4)]],
    ['shared', 0, 'for too long', concurrentPolls(1_000)],
    ['abandoned', 5, 'by all members', [...prefix, ...standalonePolls(0, 70_000)]],
    [
      'abandoned',
      5,
      'for too long',
      [...prefix, ...standalonePolls(0, 69_000), poll('a', 70_000, 5, 10)],
    ],
  ])('%s at %i: %s', (error, offset, _, lines) => {
    expect(anomaliesIn(lines)).toContain(`${error} at ${offset}`)
  })
})
