import { expect, it } from 'vitest'
import { checkSafety, unfinishedWork } from './checker.ts'
import { type Handling, OperationLog, type Tenure } from './operation-log.ts'

const record = (offset: number) => ({ offset: BigInt(offset), key: 'k', value: `v${offset}` })
const handled = (offset: number, startMs: number): Handling => {
  return { ...record(offset), startMs, endMs: startMs + 5 }
}

/** Three records. One member handles two and hands over; the other handles the third. */
function correctRun() {
  const operations = new OperationLog()
  const input = [0, 1, 2].map(record)
  for (const { offset, value } of input)
    operations.writes.push({ writer: 'w', partition: 0, value, outcome: 'applied', offset })
  const common = { partition: 0, order: 'partition' } as const
  const first: Tenure = {
    ...common,
    member: 'a',
    startOffset: 0n,
    startMs: 0,
    handlings: [handled(0, 10), handled(1, 20)],
    end: { kind: 'revoked', atMs: 30 },
  }
  const second = {
    ...common,
    member: 'b',
    startOffset: 2n,
    startMs: 40,
    handlings: [handled(2, 50)],
  }
  operations.tenures.push(first, second)
  const commits = [
    { offset: 2n, atMs: 31 },
    { offset: 3n, atMs: 60 },
  ]
  const stored = { input, output: [...input], commits }
  return { operations, first, second, stored, check: () => checkSafety(operations, [stored]) }
}

type Run = ReturnType<typeof correctRun>

function repeatRecords({ second }: Run): void {
  second.startOffset = 0n
  second.handlings.unshift(handled(0, 40), handled(1, 45))
}

it('accepts a correct run', () => {
  const { operations, stored, check } = correctRun()
  check()
  expect([...unfinishedWork(operations, [stored], true)]).toEqual([])
})

it.each<[string, (run: Run) => unknown]>([
  ['a record is stored once', ({ stored }) => stored.input.push({ ...record(0), offset: 3n })],
  [
    'a rejected record is never visible',
    ({ operations }) => Object.assign(operations.writes[0] ?? {}, { outcome: 'not-applied' }),
  ],
  ['records are stored in call order', ({ operations }) => operations.writes.reverse()],
  ['only committed records are delivered', ({ second }) => second.handlings.push(handled(3, 70))],
  ['an owner gets each record once and in order', ({ first }) => first.handlings.shift()],
  ['one at a time', ({ first }) => first.handlings.splice(1, 1, handled(1, 12))],
  ['lost only after a fault', ({ first }) => (first.end = { kind: 'lost', atMs: 30 })],
  ['a revocation waits', ({ first }) => (first.end = { kind: 'revoked', atMs: 22 })],
  ['a partition has one owner', ({ second }) => (second.startMs = 28)],
  ['records are repeated only after a fault', repeatRecords],
  ['a commit never rewinds', ({ stored }) => stored.commits.push({ offset: 2n, atMs: 70 })],
  ['covers only processed', ({ stored }) => stored.commits.splice(1, 1, { offset: 3n, atMs: 52 })],
  ['transformed exactly once', ({ stored }) => stored.output.push(record(2))],
])('reports a violation of "%s"', (invariant, corrupt) => {
  const run = correctRun()
  corrupt(run)
  expect(run.check).toThrow(invariant)
})

it('accepts repeated records after a fault', () => {
  const run = correctRun()
  repeatRecords(run)
  run.operations.disturbances.push({ startMs: 25, endMs: 35 })
  run.check()
})

it('reports lost records, missing commits and missing output as unfinished', () => {
  const { operations, stored } = correctRun()
  const unfinished = { input: stored.input.slice(1), output: [], commits: [] }
  expect([...unfinishedWork(operations, [unfinished], true)]).toEqual([
    'v0 is not stored',
    'partition 0 is committed to 0 of 3',
    'partition 0 has 0 outputs for 2 inputs',
  ])
})
