import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { root } from '../../support/sources.ts'
import type { Anomaly } from './finding.ts'
import { checkOperationLog } from './operation-checker.ts'
import type { OperationLine, Poll, Send } from './operation-log.ts'

const healed: OperationLine = { kind: 'healed', atMs: 1_000 }

/** Record `first` of producer `w`. Higher offsets get later send times. */
function send(first: number, offset: number, overrides: Partial<Send> = {}): Send {
  const times = { beginMs: 10 * offset, endMs: 10 * offset + 5 }
  const fields = { client: 'w', isIdempotent: true, partition: 0, first, count: 1 }
  return { kind: 'send', ...fields, ...times, result: 'acknowledged', offset, ...overrides }
}

function failedSend(first: number, result: 'rejected' | 'unknown'): Send {
  const { offset: _, ...failed } = send(first, 0, { beginMs: 0, endMs: 900, result })
  return failed
}

function assign(client = 'r'): OperationLine {
  return { kind: 'assign', client, partitions: [0], atMs: 0 }
}

/** A poll of the records from offset 0; `-` marks an offset that is not returned. */
function poll(text: string, overrides: Partial<Poll> = {}): Poll {
  const records = text.split(' ').map((value, offset) => [offset, value] as const)
  const returned = records.filter(([, value]) => value !== '-')
  return { kind: 'poll', client: 'r', partition: 0, endMs: 900, records: returned, ...overrides }
}

function anomaliesIn(lines: readonly OperationLine[]): string[] {
  return checkOperationLog(lines).map(({ error, offset }) => `${error} at ${offset}`)
}

const sends = [send(0, 0), send(1, 1), send(2, 2)]
const other = { client: 'r2' }

describe('reports no anomaly', () => {
  const unknown = [failedSend(0, 'unknown'), failedSend(1, 'unknown')]
  const repeated = send(0, 1, { isIdempotent: false })
  it.each<[string, OperationLine[]]>([
    [
      'every record is consumed',
      [assign(), ...sends, poll('w:0 w:1 w:2', { highWatermark: 3 }), healed],
    ],
    ['the log tail is not consumed yet', [assign(), ...sends, poll('w:0')]],
    ['a consumer restarts', [assign(), send(0, 0), poll('w:0'), assign(), poll('w:0'), healed]],
    [
      'indeterminate sends are either stored or absent',
      [assign(), ...unknown, poll('w:1'), healed],
    ],
    ['a non-idempotent producer writes a duplicate', [assign(), repeated, poll('w:0 w:0'), healed]],
    ['an acknowledgement has no offset', [assign(), send(0, -1), poll('w:0'), healed]],
    ['the log has an offset gap', [assign(), send(0, 0), send(1, 2), poll('w:0 - w:1'), healed]],
    [
      'a whole batch is indeterminate',
      [assign(), { ...failedSend(0, 'unknown'), count: 10 }, healed],
    ],
  ])('when %s', (_, lines) => {
    expect(anomaliesIn(lines)).toEqual([])
  })
})

describe('detects an anomaly', () => {
  const early = send(0, 1, { beginMs: 0, endMs: 5 })
  const late = send(0, 0, { client: 'w2', beginMs: 6, endMs: 9 })
  const indeterminate = [failedSend(0, 'unknown'), failedSend(1, 'unknown')]
  it.each<[Anomaly, number, string, OperationLine[]]>([
    ['lost', 1, 'a gap', [assign(), ...sends, poll('w:0 - w:2')]],
    ['lost', 0, 'overwritten by another record', [assign(), ...sends, poll('w:1')]],
    ['lost', -1, 'acknowledged without an offset', [assign(), send(0, -1), healed]],
    ['unseen', 1, 'unread log tail', [assign(), ...sends, poll('w:0'), healed]],
    [
      'unseen',
      0,
      'by one consumer',
      [assign(), assign('r2'), send(0, 0), poll('w:0', other), healed],
    ],
    ['unseen', 0, 'no consumer', [send(0, 0), healed]],
    [
      'unseen',
      1,
      'a record that another consumer read',
      [assign(), assign('r2'), ...indeterminate, poll('w:0 w:1'), poll('w:0', other), healed],
    ],
    ['duplicate', 1, 'two offsets', [assign(), send(0, 0), poll('w:0 w:0')]],
    ['reordered', 1, 'by one producer', [assign(), ...indeterminate, poll('w:1 w:0')]],
    ['reordered', 0, 'in real-time order', [early, late]],
    ['rejected', 0, 'stored anyway', [assign(), failedSend(0, 'rejected'), poll('w:0')]],
    ['unsent', 0, 'sequence number too high', [assign(), send(0, 0), poll('w:7')]],
    ['unsent', 0, 'unknown producer', [assign(), poll('x')]],
    [
      'changed',
      0,
      'between consumers',
      [assign(), ...indeterminate, poll('w:0'), poll('w:1', other)],
    ],
    [
      'beyond-high-watermark',
      1,
      'uncommitted read',
      [assign(), ...sends, poll('w:0 w:1', { highWatermark: 1 })],
    ],
    ['non-monotonic', 0, 'reread', [assign(), ...sends, poll('w:0 w:1'), poll('w:0')]],
    [
      'skipped',
      1,
      'by one consumer',
      [assign(), ...sends, poll('w:0 - w:2'), poll('w:0 w:1', other)],
    ],
  ])('%s at %i: %s', (error, offset, _, lines) => {
    expect(anomaliesIn(lines)).toContain(`${error} at ${offset}`)
  })
})

/** Log corruptions to apply to a valid operation log. */
const corruptions: readonly [Anomaly, (log: string[], index: number) => void][] = [
  ['lost', (log, index) => log.splice(index, 1, '-')],
  ['lost', (log, index) => log.splice(index, 1)],
  ['duplicate', (log, index) => log.splice(index, 0, log[index] as string)],
  [
    'reordered',
    (log, index) => log.splice(index, 2, log[index + 1] as string, log[index] as string),
  ],
  ['rejected', (log, index) => log.splice(index, 0, 'w2:0')],
]

it.each(corruptions)('detects %s records at any offset', async (error, corrupt) => {
  const lengthAndIndex = fc
    .integer({ min: 2, max: 30 })
    .chain((length) => fc.tuple(fc.constant(length), fc.nat(length - 2)))
  await fc.assert(
    fc.property(lengthAndIndex, ([length, index]) => {
      const log = Array.from({ length }, (_, offset) => `w:${offset}`)
      const written = log.map((_, offset) => send(offset, offset))
      const rejected = { ...failedSend(0, 'rejected'), client: 'w2' }
      const operations = () => [assign(), ...written, rejected, poll(log.join(' '))]
      expect(anomaliesIn(operations())).toEqual([])
      corrupt(log, index)
      expect(checkOperationLog(operations()).map((finding) => finding.error)).toContain(error)
    }),
  )
})

it.each([
  [0, poll('w:0 w:1 w:2'), ''],
  [1, poll('w:0 - w:2'), 'lost: partition 0, offset 1: w:1 is missing\n'],
])('checker CLI exits with code %i', (status, read, stdout) => {
  const directory = mkdtempSync(join(tmpdir(), 'naru-operations-'))
  try {
    const file = join(directory, 'operations.jsonl')
    const lines = [assign(), ...sends, read, healed]
    writeFileSync(file, lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
    const program = join(root, 'test/faults/checker/main.ts')
    const result = spawnSync(process.execPath, [program, file], { encoding: 'utf8' })
    expect(result).toMatchObject({ status, stdout, stderr: '' })
  } finally {
    rmSync(directory, { recursive: true })
  }
})
