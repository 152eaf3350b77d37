/** Checks that a snapshot and the log have the same events for the same rows. */
import { inspect } from 'node:util'
import { SourceDriver } from '@naru/connect-api/testing'
import { within } from '../../support/eventually.ts'
import { difference } from './difference.ts'
import { type Case, type Subject, seedIn } from './subject.ts'

const timeoutMs = 120_000

/** Returns the failures of each case. `markerCount` is the number of calls of `mark` so far. */
export async function compareEvents(
  subject: Subject,
  cases: readonly Case[],
  markerCount: number,
): Promise<Map<Case, string[]>> {
  const events = await readEvents(subject, cases, markerCount)
  const failures = new Map<Case, string[]>()
  for (const generated of cases) {
    const { snapshot = [], log = [] } = events.get(generated.seed) ?? {}
    const rows = await generated.countRows()
    const isShort = generated.predictedRejection === undefined && snapshot.length !== rows
    const found = [
      difference(['snapshot', snapshot], ['log', log]),
      isShort ? `the snapshot has ${snapshot.length} of ${rows} rows` : undefined,
    ]
    failures.set(
      generated,
      found.filter((failure) => failure !== undefined),
    )
  }
  return failures
}

/** Takes a snapshot, rewrites every row, and reads the log. Returns the rows of both, by seed. */
async function readEvents(subject: Subject, cases: readonly Case[], markerCount: number) {
  const events = new Map(
    cases.map(({ seed }) => [seed, { snapshot: [] as string[], log: [] as string[] }]),
  )
  await using resources = new AsyncDisposableStack()
  const readers = subject.sources.map(({ connector, config, snapshotConfig, markerTopic }) => {
    const own = Object.entries({ ...config(cases.map(({ id }) => id)), ...snapshotConfig }).filter(
      ([key]) => !/^((key|value)\.converter|errors\.)/.test(key),
    )
    const driver = new SourceDriver(connector, Object.fromEntries(own), { tolerance: 'all' })
    resources.use(driver)
    let markers = 0
    return async (count: number, origin: 'snapshot' | 'log') => {
      while (markers < count) {
        for (const record of await driver.read(1)) {
          if (record.topic === markerTopic) markers++
          const row = subject.rowOf(record)
          const rows = events.get(seedIn(record.topic) ?? -1)?.[origin]
          if (row !== undefined) rows?.push(JSON.stringify(row, withExactNumbers))
        }
      }
    }
  })
  for (const read of readers) await within(timeoutMs, 'a snapshot', read(markerCount, 'snapshot'))
  // Only a marker from the log proves that a snapshot has ended, and released its locks.
  await subject.mark()
  for (const read of readers)
    await within(timeoutMs, 'the end of a snapshot', read(markerCount + 1, 'snapshot'))
  for (const generated of cases) await generated.rewrite()
  await subject.mark()
  for (const read of readers) await within(timeoutMs, 'the log', read(markerCount + 2, 'log'))
  return events
}

/** Keeps the numbers that JSON lacks. */
function withExactNumbers(_: string, value: unknown): unknown {
  const isExact =
    typeof value === 'number'
      ? Number.isFinite(value) && !Object.is(value, -0)
      : typeof value !== 'bigint'
  return isExact ? value : inspect(value)
}
